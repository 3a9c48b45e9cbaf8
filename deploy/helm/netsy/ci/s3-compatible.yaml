# An S3-compatible server, with keys from a Secret, and disks that outlive pods.
cluster:
  cluster_id: lab
  storage:
    provider: s3
    bucket_name: netsy
    endpoint: https://s3.storage.svc.cluster.local:9000
    region: us-east-1
    path_style: true
    class: ""
  heartbeat_interval: 250ms
  snapshot:
    threshold_records: 1073741824
credentials:
  s3Secret: netsy-s3
encryption:
  keySecret: netsy-key
tls:
  source: secret
  nodesSecret: netsy-nodes-tls
  electorsSecret: netsy-elector-tls
nodes:
  persistence:
    enabled: true
    size: 20Gi
    storageClassName: fast
  extraEnv:
    - {name: AWS_CA_BUNDLE, value: /etc/s3-ca/ca.crt}
  extraVolumes:
    - {name: s3-ca, configMap: {name: s3-ca}}
  extraVolumeMounts:
    - {name: s3-ca, mountPath: /etc/s3-ca, readOnly: true}
electors:
  extraEnv:
    - {name: AWS_CA_BUNDLE, value: /etc/s3-ca/ca.crt}
  extraVolumes:
    - {name: s3-ca, configMap: {name: s3-ca}}
  extraVolumeMounts:
    - {name: s3-ca, mountPath: /etc/s3-ca, readOnly: true}
compactor:
  extraEnv:
    - {name: AWS_CA_BUNDLE, value: /etc/s3-ca/ca.crt}
  extraVolumes:
    - {name: s3-ca, configMap: {name: s3-ca}}
  extraVolumeMounts:
    - {name: s3-ca, mountPath: /etc/s3-ca, readOnly: true}
