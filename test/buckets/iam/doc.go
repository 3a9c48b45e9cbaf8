// Package iam checks the policies in deploy/iam against the requests that Netsy's programs really make. Every recorded
// request must be allowed by its role's policy, and every grant must be needed by some request.
//
// need.go, policy.go, s3.go, binding.go and gcs.go implement the rules as pure, tested functions. The real binaries run
// against versitygw and fake-gcs-server. Each role uses its own address on a proxy, the gate, which evaluates the
// policies and denies requests as S3 and GCS would. The providers' own policy engines are not used.
//
// s3.go and gcs.go map a request to the permissions that the providers' documentation requires. A request with an
// unknown parameter or header fails the test. See:
//   - https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html
//   - https://repost.aws/knowledge-center/s3-large-file-encryption-kms-key
//   - https://cloud.google.com/storage/docs/access-control/iam-json
package iam
