# A local cluster of three nodes on an S3 server, all data in volumes:
#
#   docker compose -f deploy/compose/compose.yaml up --build
#
# The first time, create the cluster in another terminal:
#
#   docker compose -f deploy/compose/compose.yaml exec compactor netsyctl init
#
# Once a node logs that it is the active Primary, run on the host:
#
#   docker compose -f deploy/compose/compose.yaml cp init:/certs ./certs
#   etcdctl --endpoints https://localhost:12378 --cacert certs/ca.crt \
#     --cert certs/client-etcdctl.crt --key certs/client-etcdctl.key put hello world
#
# `down` keeps the data, and `down --volumes` removes it with the keys. This setup is not for
# production: the S3 keys are in this file, and every service can read every private key.
name: netsy

x-netsy: &netsy
  image: netsy:local
  build:
    context: ../..
    dockerfile: deploy/container/Containerfile
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]
  stop_grace_period: 120s # while the bucket is unavailable, a stopping node retries for 80 s

x-environment: &environment
  NETSY_CONFIG: /etc/netsy/cluster.jsonc
  NETSY_ENCRYPTION_KEY: /certs/master.key
  NETSY_TLS_CA: /certs/ca.crt
  AWS_ACCESS_KEY_ID: netsy
  AWS_SECRET_ACCESS_KEY: netsy-local-only

x-after: &after
  init: {condition: service_completed_successfully}
  s3: {condition: service_started}

configs:
  cluster:
    file: cluster.jsonc # Compose can't put inline content into a read-only container

volumes:
  certs: {}
  objects: {}
  node-1: {}
  node-2: {}
  node-3: {}

services:
  # Creates the master key, a CA and certificates for the nodes and etcdctl once, and gives the volumes to the
  # programs' user.
  init:
    image: netsy-tools:local
    build:
      context: ../..
      dockerfile: deploy/container/Containerfile
      target: tools
    network_mode: none
    entrypoint: [sh, -euc]
    command:
      - |
        if [ ! -f /certs/client-etcdctl.crt ]; then
          netsyctl cert ca --force --cluster-id compose --dir /certs
          for node in node-1 node-2 node-3; do
            netsyctl cert node --force --dir /certs --dns "$$node" --dns localhost "$$node"
          done
          netsyctl cert client --force --dir /certs etcdctl
        fi
        [ -f /certs/master.key ] || netsyctl encryption generate /certs/master.key
        chown -R 65532:65532 /certs /node-1 /node-2 /node-3
    volumes: [certs:/certs, node-1:/node-1, node-2:/node-2, node-3:/node-3]

  # An S3 server whose buckets are directories. The file system must support extended attributes.
  s3:
    image: ghcr.io/versity/versitygw:v1.8.0
    restart: unless-stopped
    entrypoint: [sh, -euc]
    command: ["mkdir -p /objects/netsy && exec versitygw --quiet --port :7070 --region us-east-1 posix /objects"]
    environment:
      ROOT_ACCESS_KEY_ID: netsy
      ROOT_SECRET_ACCESS_KEY: netsy-local-only
    volumes: [objects:/objects]

  node-1:
    <<: *netsy
    command: [netsy-node, --with-elector]
    depends_on: *after
    environment:
      <<: *environment
      NETSY_NODE_ID: node-1
      NETSY_TLS_CERT: /certs/node-1.crt
      NETSY_TLS_KEY: /certs/node-1.key
      NETSY_ADVERTISE_CLIENT: node-1:2378
      NETSY_ADVERTISE_PEER: node-1:2381
      NETSY_ADVERTISE_ELECTION: node-1:8443
    configs: [{source: cluster, target: /etc/netsy/cluster.jsonc}]
    volumes: [certs:/certs:ro, node-1:/var/lib/netsy]
    ports: ["127.0.0.1:12378:2378", "127.0.0.1:18080:8080"]

  node-2:
    <<: *netsy
    command: [netsy-node, --with-elector]
    depends_on: *after
    environment:
      <<: *environment
      NETSY_NODE_ID: node-2
      NETSY_TLS_CERT: /certs/node-2.crt
      NETSY_TLS_KEY: /certs/node-2.key
      NETSY_ADVERTISE_CLIENT: node-2:2378
      NETSY_ADVERTISE_PEER: node-2:2381
      NETSY_ADVERTISE_ELECTION: node-2:8443
    configs: [{source: cluster, target: /etc/netsy/cluster.jsonc}]
    volumes: [certs:/certs:ro, node-2:/var/lib/netsy]
    ports: ["127.0.0.1:22378:2378", "127.0.0.1:28080:8080"]

  node-3:
    <<: *netsy
    command: [netsy-node, --with-elector]
    depends_on: *after
    environment:
      <<: *environment
      NETSY_NODE_ID: node-3
      NETSY_TLS_CERT: /certs/node-3.crt
      NETSY_TLS_KEY: /certs/node-3.key
      NETSY_ADVERTISE_CLIENT: node-3:2378
      NETSY_ADVERTISE_PEER: node-3:2381
      NETSY_ADVERTISE_ELECTION: node-3:8443
    configs: [{source: cluster, target: /etc/netsy/cluster.jsonc}]
    volumes: [certs:/certs:ro, node-3:/var/lib/netsy]
    ports: ["127.0.0.1:32378:2378", "127.0.0.1:38080:8080"]

  compactor:
    <<: *netsy
    command: [netsy-compactor, --interval, 1m]
    depends_on: *after
    environment:
      NETSY_CONFIG: /etc/netsy/cluster.jsonc
      NETSY_ENCRYPTION_KEY: /certs/master.key
      AWS_ACCESS_KEY_ID: netsy
      AWS_SECRET_ACCESS_KEY: netsy-local-only
    configs: [{source: cluster, target: /etc/netsy/cluster.jsonc}]
    volumes: [certs:/certs:ro]
    tmpfs: [/tmp]
