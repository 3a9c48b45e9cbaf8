# One node with a built-in elector. Losing its disk loses no data, but there is no service while it is down.
cluster:
  cluster_id: dev
  etcd_api: etcd
  storage:
    provider: s3
    bucket_name: my-netsy-bucket
    region: eu-central-1
credentials:
  s3Secret: netsy-s3
encryption:
  keySecret: netsy-key
tls:
  source: secret
  nodesSecret: netsy-nodes-tls
log: {level: debug, format: text}
nodes:
  replicas: 1
  withElector: true
  preStopSleepSeconds: 0
  resources:
    requests: {cpu: 50m, memory: 128Mi}
compactor:
  schedule: "@hourly"
networkPolicy:
  enabled: true
