#cloud-config
# The metadata "user-data" of a GCP instance template, for a regional managed instance group of Netsy nodes: size 3, one
# in each of three zones. docs/operate/machines.md#scaling-groups explains it. Replace my-*, europe-west3, and the group's name netsy-prod.
# The image needs cloud-init (Ubuntu's have it) and gcloud. The service account needs the bucket (docs/install/bucket.md#permissions) and
# roles/secretmanager.secretAccessor on the master key, and the template the scope cloud-platform. Open TCP ports 2381
# and 8443 among the machines.
#
# The nodes wait until you have created the key and the cluster, once. Keep a copy of the key.
#
#   netsyctl encryption generate master.key
#   gcloud secrets create netsy-prod-master-key --data-file master.key
#   netsyctl init --bucket gs://my-netsy-bucket/prod --encryption-key master.key
#
# The group replaces machines that fail /keepz. Open port 8080 to Google's probes, 35.191.0.0/16 and 130.211.0.0/22,
# first: a machine that they can't reach is replaced, too.
#
#   gcloud compute health-checks create http netsy-keep --port 8080 --request-path /keepz \
#     --check-interval 30s --timeout 10s --unhealthy-threshold 5
#   gcloud compute instance-groups managed update netsy-prod --region europe-west3 \
#     --health-check netsy-keep --initial-delay 600
write_files:
  - path: /etc/netsy/node.env
    permissions: "0600"
    content: |
      NETSY_BUCKET=gs://my-netsy-bucket/prod
      NETSY_ENCRYPTION_KEY=/etc/netsy/master.key
      NETSY_LOG_FORMAT=json
# cloud-init joins these lines into one shell script. The health check bounds the retries.
runcmd:
  - retry() { until "$@"; do sleep 5; done; }
  # User data is no secret, so the key is not in it. Installing the package gives the key its owner.
  - (umask 077; retry gcloud secrets versions access latest --secret netsy-prod-master-key > /etc/netsy/master.key)
  # Better: bake the package into the image. --force-confold keeps the settings written above.
  - retry gcloud storage cp "gs://my-packages/netsy_1.0.0-1_amd64.deb" /run/netsy.deb
  - retry apt-get install -y -o DPkg::Lock::Timeout=60 -o Dpkg::Options::=--force-confold /run/netsy.deb
  - systemctl enable --now --no-block netsy-node.service
