#cloud-config
# For VM auto-scalers that have a CA of their own and an agent on each machine (Nstance is one), with the
# package in the image. The agent must write
#   /etc/netsy/tls/ca.crt, node.crt   the CA and this machine's certificate, mode 0644
#   /etc/netsy/tls/node.key           its key, root:netsy 0640
#   /etc/netsy/master.key             the key that you gave to netsyctl init, root:netsy 0640
# and renew the certificates before they expire. The certificate needs the usages serverAuth and clientAuth, the DNS name
# and IP address that clients dial, and one URI SAN: netsy://prod/peer/{node_id}, or for an elector
# netsy://prod/elector/{node_id}. The node restarts every 5 seconds until the files exist, and reloads them
# when they change. Replace {{ ... }} per machine. See docs/operate/machines.md#scaling-groups.
write_files:
  - path: /etc/netsy/cluster.jsonc
    permissions: "0644"
    content: |
      {
        "cluster_id": "prod",
        "storage": {"provider": "s3", "bucket_name": "my-netsy-bucket", "region": "eu-central-1"},
        "encryption": {"key": "/etc/netsy/master.key"}
      }
  - path: /etc/netsy/node.env
    permissions: "0600"
    content: |
      NETSY_NODE_ID={{ node_id }}
      NETSY_WITH_ELECTOR=true
      NETSY_ADVERTISE_CLIENT={{ dns_name }}:2378
      NETSY_ADVERTISE_PEER={{ dns_name }}:2381
      NETSY_ADVERTISE_ELECTION={{ dns_name }}:8443
      NETSY_LOG_FORMAT=json
runcmd:
  - systemctl enable --now --no-block netsy-node.service netsy-compactor.timer
