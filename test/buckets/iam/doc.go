// Package iam checks the policies in deploy/iam against what Netsy's programs really ask
// of object storage: every request that is recorded is allowed by its role's policy, and
// every grant of a policy is one that some recorded request could not do without.
//
// need.go, policy.go, s3.go, binding.go and gcs.go are the rules, pure and with tests of
// their own. The runs are of the real binaries, before real servers (versitygw,
// fake-gcs-server), each role through an address of its own: a gate that asks the policies
// and refuses as S3 and GCS do. The providers' own engines are not asked.
//
// s3.go and gcs.go turn a request into the permissions that the providers' documentation asks for:
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html,
// https://repost.aws/knowledge-center/s3-large-file-encryption-kms-key and
// https://cloud.google.com/storage/docs/access-control/iam-json. A request with a parameter
// or header that they don't know fails the test.
package iam
