# Set either bucket, or cluster and tls; ci/ has examples. values.schema.json validates all values, and
# rejects unknown names.

# The bucket, as netsy-node --bucket takes it: s3://name/prefix?region=eu-central-1, gs://name/prefix or
# azblob://container/prefix. Unless tls names certificates, the pods then need none: they trust each other
# through the bucket (docs/internals/threat-model.md). They wait until you have created the cluster there, with netsyctl init.
bucket: ""

# The fields of the cluster file (docs/reference/configuration.md). Without bucket, cluster_id and storage are required.
# Omitted fields have Netsy's defaults.
cluster: {}
#  cluster_id: prod
#  storage:
#    provider: s3
#    bucket_name: my-netsy-bucket
#    region: eu-central-1

image:
  # No image is published yet: build one (docs/install/helm.md), push it where the cluster's hosts
  # can pull it, and name it here.
  repository: ghcr.io/netsy-io/netsy
  tag: "" # the chart's appVersion
  digest: "" # sha256:...; overrides the tag
  pullPolicy: IfNotPresent
  pullSecrets: [] # names

# Pod names are node ids, and part of addresses that are stored in the bucket: don't change
# these two once nodes have started.
nameOverride: ""
fullnameOverride: ""
# The DNS domain of the Kubernetes cluster. Part of the nodes' addresses, too.
clusterDomain: cluster.local
# The family of the addresses that electors advertise: IPv4 or IPv6.
ipFamily: IPv4

# Extra labels for every object and pod. Specific values such as podLabels take precedence.
commonLabels: {}

# Applies to every pod. On OpenShift, where each namespace has its own ids, set the three ids to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# The timing of the probes of nodes and electors. Any field of a Probe is allowed, except its handler.
probes:
  # Nothing answers until a node has checked its data, at the speed of its disk, and has registered in the bucket.
  startup: {periodSeconds: 5, timeoutSeconds: 3, failureThreshold: 360}
  liveness: {periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
  readiness: {periodSeconds: 5, timeoutSeconds: 3, failureThreshold: 2}

tls:
  # secret: certificates in Secrets that you make (netsyctl cert, or any CA that sets URI SANs).
  # certManagerCSI: each pod has its own from cert-manager's CSI driver; no Secret holds a key.
  source: secret
  # ca.crt, and for each node {pod name}.crt and {pod name}.key.
  nodesSecret: ""
  # ca.crt, tls.crt and tls.key of the electors' one identity.
  electorsSecret: ""
  certManagerCSI:
    issuerName: ""
    issuerKind: Issuer # or ClusterIssuer
    issuerGroup: cert-manager.io
    duration: 720h
    renewBefore: 360h

# Credentials for object storage. If both are empty, the pod's identity (serviceAccount) or the machine's is
# used.
credentials:
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (and optionally AWS_SESSION_TOKEN).
  # To rotate the key, update this Secret. The pods reload it without a restart.
  s3Secret: ""
  # A Secret with key.json, a Google service account's key or a workload identity configuration.
  gcsSecret: ""

# Encrypts all data in the bucket with a master key of yours (docs/secure/encryption.md). Set keySecret or kms.socket,
# unless you have created the cluster with netsyctl init --allow-unencrypted.
encryption:
  # A Secret whose key "master.key" is a file of netsyctl encryption generate. Pods read it when they start, so give
  # a new master key a new Secret.
  keySecret: ""
  kms:
    # The socket of a plugin for Kubernetes' KMS v2 protocol, such as /run/kms/plugin.sock. The pods' user must
    # be allowed to write it.
    socket: ""
    # The plugin, as a container that runs in each pod and shares the socket's directory. Empty: the plugin runs on
    # each host, and the directory is a hostPath, which Pod Security allows only at the level "privileged".
    sidecar: {}

# Each workload has its own service account, so that each can have its own permissions in the bucket
# (docs/install/bucket.md#permissions). These are the defaults for nodes.serviceAccount, electors.serviceAccount and
# compactor.serviceAccount. No token for Kubernetes' API is mounted: IRSA, EKS Pod Identity and Workload
# Identity inject their own.
serviceAccount:
  create: true
  name: "" # one account for all. Empty: {fullname}-node, -elector and -compactor, or "default" where none is created
  annotations: {} # for every account that the chart creates

log:
  level: info
  format: json

# The status page, at /status on the health port (8080) of every node and elector. It needs no login, and
# shows no keys, values or addresses.
statusPage:
  enabled: true

nodes:
  replicas: 3
  # Policy "node"; "elector" as well if withElector.
  serviceAccount:
    # create: true # default: serviceAccount.create
    name: ""
    # Merged with serviceAccount.annotations, and take precedence.
    # eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/netsy-node
    # iam.gke.io/gcp-service-account: netsy-node@my-project.iam.gserviceaccount.com
    annotations: {}
  # NETSY_VALUE_CACHE_MB: memory for values, in MiB; other values are read from disk. 0 means no limit.
  # null: a sixteenth of resources.limits.memory.
  valueCacheMB: null
  # Run the electors within the nodes; then there is no Deployment of electors.
  withElector: false
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 2Gi}
  persistence:
    # false: an emptyDir instead of a volume claim. Each write then waits for the bucket, which is slower and
    # costs more (docs/install/helm.md).
    enabled: true
    size: 10Gi
    storageClassName: "" # the cluster's default
    accessModes: [ReadWriteOnce]
  emptyDir:
    sizeLimit: 10Gi
  # A delay before SIGTERM, so that the Service stops sending new connections first. It adds to the node's time
  # to stop.
  preStopSleepSeconds: 5
  # A rolling update waits this long after a node is ready, so that DNS caches drop its old address (30 s with
  # CoreDNS), and it can become a voter again.
  minReadySeconds: 45
  # Omitted if there is only one node.
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}
  # Nodes on different hosts: hard (required), soft (preferred) or off.
  antiAffinity: hard
  # Spreads the nodes evenly over the zones; "" disables that.
  topologyKey: topology.kubernetes.io/zone
  topologyWhenUnsatisfiable: ScheduleAnyway
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {} # merged with antiAffinity, and takes precedence
  podAnnotations: {}
  podLabels: {}
  extraContainers: [] # sidecars for each node
  extraEnv: [] # such as AWS_CA_BUNDLE; the chart sets NETSY_*
  extraVolumes: []
  extraVolumeMounts: []

electors:
  replicas: 2
  serviceAccount: {name: "", annotations: {}} # policy "elector"
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 256Mi}
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}
  antiAffinity: soft
  topologyKey: topology.kubernetes.io/zone
  topologyWhenUnsatisfiable: ScheduleAnyway
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podAnnotations: {}
  podLabels: {}
  extraContainers: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

compactor:
  enabled: true
  serviceAccount: {name: "", annotations: {}} # policy "compactor"
  schedule: "*/10 * * * *"
  # A hung pass is killed after this time, and the next one continues its work.
  activeDeadlineSeconds: 7200
  # Space for one snapshot, which includes the retained history, or for two of up to 2 GiB.
  workDir: {sizeLimit: 10Gi}
  resources:
    requests: {cpu: 100m, memory: 512Mi}
    limits: {memory: 1Gi}
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podAnnotations: {}
  podLabels: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# A copy in a second bucket, kept within a minute of the log by one pod.
backup:
  # Its URL, such as s3://my-copy/prod?region=eu-west-1 or gs://my-copy/prod. Empty: no copy.
  bucket: ""
  serviceAccount: {name: "", annotations: {}} # policies "backup-source" and "backup-copy"
  # A Secret whose key "credentials" is an AWS credentials file, for ?profile=NAME in the URL.
  awsCredentialsSecret: ""
  # Space for two snapshots in transit.
  workDir: {sizeLimit: 10Gi}
  resources:
    requests: {cpu: 50m, memory: 256Mi}
    limits: {memory: 1Gi}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podAnnotations: {}
  podLabels: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

service:
  # Routes clients to any ready node. A client that accepts several endpoints should use the pods' names instead.
  type: ClusterIP # or NodePort, LoadBalancer
  # A Secret with clients-ca.crt and clients-ca.key, as in machine/tls of netsyctl setup. It opens port 2379 to clients
  # with a certificate from that CA, and the nodes issue their own with it.
  caSecret: ""
  # Instead, a Secret with the nodes' tls.crt and tls.key, as from cert-manager, and the clients' ca.crt.
  tlsSecret: ""
  # Serve port 2379 without TLS instead. Whoever can connect has full access, so this needs networkPolicy.enabled.
  plainText: false
  annotations: {}

networkPolicy:
  enabled: false
  # The NetworkPolicyPeers that may connect as clients, and scrape metrics. The kubelet's probes are always
  # allowed.
  clients: []
  metrics: []

# Needs the CRDs of the Prometheus operator.
podMonitor:
  enabled: false
  interval: 30s
  labels: {}

# The dashboard of deploy/monitoring as a ConfigMap, for Grafana's sidecar.
dashboard:
  enabled: false
  labels: {grafana_dashboard: "1"}
  annotations: {} # such as grafana_folder: Storage

# The alerts of deploy/monitoring. Needs the CRDs of the Prometheus operator. Enable them in one release for
# each Prometheus, because they cover every Netsy cluster that it scrapes.
prometheusRule:
  enabled: false
  labels: {}
