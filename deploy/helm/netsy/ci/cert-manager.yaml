# Each pod gets a certificate of its own from cert-manager's CSI driver. All share one service account and role.
cluster:
  cluster_id: prod
  storage:
    provider: s3
    bucket_name: my-netsy-bucket
    region: eu-central-1
serviceAccount:
  name: netsy
  annotations:
    eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/netsy
encryption:
  keySecret: netsy-key
tls:
  source: certManagerCSI
  certManagerCSI:
    issuerName: netsy-ca
image:
  digest: sha256:0000000000000000000000000000000000000000000000000000000000000000
