# Google Cloud Storage from outside Google Cloud, with a key from a Secret; an IPv6 cluster.
cluster:
  cluster_id: edge
  storage:
    provider: gcs
    bucket_name: my-netsy-bucket
credentials:
  gcsSecret: netsy-gcs
ipFamily: IPv6
encryption:
  keySecret: netsy-key
tls:
  source: secret
  nodesSecret: netsy-nodes-tls
  electorsSecret: netsy-elector-tls
