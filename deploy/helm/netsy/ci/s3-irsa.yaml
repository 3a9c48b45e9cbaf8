# Amazon S3; each program's role comes from its service account (EKS). Release "prod" in namespace "storage" has the
# accounts prod-netsy-node, prod-netsy-elector and prod-netsy-compactor, which the roles must trust.
cluster:
  cluster_id: prod
  storage:
    provider: s3
    bucket_name: my-netsy-bucket
    key_prefix: prod
    region: eu-central-1
    encryption: kms
nodes:
  serviceAccount:
    annotations:
      eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/netsy-node
electors:
  serviceAccount:
    annotations:
      eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/netsy-elector
compactor:
  serviceAccount:
    annotations:
      eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/netsy-compactor
encryption:
  keySecret: netsy-key
tls:
  source: secret
  nodesSecret: netsy-nodes-tls
  electorsSecret: netsy-elector-tls
networkPolicy:
  enabled: true
  clients:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: control-plane}
  metrics:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}
podMonitor:
  enabled: true
  labels: {release: prometheus}
prometheusRule:
  enabled: true
  labels: {release: prometheus}
dashboard:
  enabled: true
  annotations: {grafana_folder: Storage}
