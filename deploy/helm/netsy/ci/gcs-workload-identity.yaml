# Google Cloud Storage; each program's identity comes from its Kubernetes service account (GKE).
cluster:
  cluster_id: prod
  storage:
    provider: gcs
    bucket_name: my-netsy-bucket
encryption:
  keySecret: netsy-key
tls:
  source: secret
  nodesSecret: netsy-nodes-tls
  electorsSecret: netsy-elector-tls
nodes:
  replicas: 5
  serviceAccount:
    annotations:
      iam.gke.io/gcp-service-account: netsy-node@my-project.iam.gserviceaccount.com
  tolerations:
    - {key: dedicated, operator: Equal, value: netsy, effect: NoSchedule}
  nodeSelector: {dedicated: netsy}
  topologyWhenUnsatisfiable: DoNotSchedule
electors:
  serviceAccount:
    annotations:
      iam.gke.io/gcp-service-account: netsy-elector@my-project.iam.gserviceaccount.com
compactor:
  serviceAccount:
    annotations:
      iam.gke.io/gcp-service-account: netsy-compactor@my-project.iam.gserviceaccount.com
backup:
  bucket: gs://my-netsy-copy/prod
  serviceAccount:
    annotations:
      iam.gke.io/gcp-service-account: netsy-backup@my-project.iam.gserviceaccount.com
