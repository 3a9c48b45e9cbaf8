#cloud-config
# User data of an AWS launch template, for an auto-scaling group of Netsy nodes: min = max = desired = 3, with a subnet
# in each of three zones. docs/operate/machines.md#scaling-groups explains it. Replace my-*, eu-central-1, and the group's name netsy-prod.
# The image needs curl and the AWS CLI. The instance profile needs the bucket (docs/install/bucket.md#permissions), ssm:GetParameter on
# the master key, and autoscaling:CompleteLifecycleAction and RecordLifecycleActionHeartbeat on the group.
# Open TCP ports 2381 and 8443 among the machines.
#
# The nodes wait until you have created the key and the cluster, once. Keep a copy of the key.
#
#   netsyctl encryption generate master.key
#   aws ssm put-parameter --name /netsy-prod/master.key --type SecureString --value file://master.key
#   netsyctl init --bucket 's3://my-netsy-bucket/prod?region=eu-central-1' --encryption-key master.key
#
# The group checks /keepz through a target group. AWS checks a target group only while a listener uses it, so give it a
# listener on an internal Network Load Balancer, and open port 8080 to that load balancer:
#
#   aws elbv2 create-target-group --name netsy-prod --vpc-id VPC --protocol TCP --port 8080 \
#     --health-check-protocol HTTP --health-check-port 8080 --health-check-path /keepz \
#     --health-check-interval-seconds 30 --unhealthy-threshold-count 5
#   aws autoscaling attach-load-balancer-target-groups --auto-scaling-group-name netsy-prod --target-group-arns ARN
#   aws autoscaling update-auto-scaling-group --auto-scaling-group-name netsy-prod \
#     --health-check-type ELB --health-check-grace-period 600
#
# With these hooks, a new machine counts once its node is ready, and an old one stays until the cluster no longer needs
# its disk. The script below extends their hour, up to AWS's limit of 48 hours.
#
#   aws autoscaling put-lifecycle-hook --auto-scaling-group-name netsy-prod --lifecycle-hook-name netsy-join \
#     --lifecycle-transition autoscaling:EC2_INSTANCE_LAUNCHING --heartbeat-timeout 3600 --default-result ABANDON
#   aws autoscaling put-lifecycle-hook --auto-scaling-group-name netsy-prod --lifecycle-hook-name netsy-leave \
#     --lifecycle-transition autoscaling:EC2_INSTANCE_TERMINATING --heartbeat-timeout 3600 --default-result ABANDON
#
# Once the cluster works, let the group retain an old machine after that time, instead of deleting its disk:
#
#   aws autoscaling update-auto-scaling-group --auto-scaling-group-name netsy-prod \
#     --instance-lifecycle-policy 'RetentionTriggers={TerminateHookAbandon=retain}'
write_files:
  - path: /etc/netsy/node.env
    permissions: "0600"
    content: |
      NETSY_BUCKET=s3://my-netsy-bucket/prod?region=eu-central-1
      NETSY_ENCRYPTION_KEY=/etc/netsy/master.key
      NETSY_LOG_FORMAT=json
  - path: /usr/local/lib/netsy/lifecycle
    permissions: "0755"
    content: |
      #!/bin/sh
      # "lifecycle join" and "lifecycle leave" complete the group's hooks.
      set -eu
      hook="--region eu-central-1 --auto-scaling-group-name netsy-prod --lifecycle-hook-name netsy-$1"
      hook="$hook --instance-id $(cat /var/lib/cloud/data/instance-id)"
      imds=${AWS_EC2_METADATA_SERVICE_ENDPOINT:-http://169.254.169.254}

      metadata() {
          token=$(curl -sSf -m 5 -X PUT -H "X-aws-ec2-metadata-token-ttl-seconds: 60" "$imds/latest/api/token")
          curl -sSf -m 5 -H "X-aws-ec2-metadata-token: $token" "$imds/latest/meta-data/$1"
      }
      probe() { curl -sf -m 5 -o /dev/null "http://127.0.0.1:8080/$1"; }
      node() { systemctl show --value --property "$1" netsy-node.service; }

      # systemd ends this loop when the script exits.
      extend_hook() {
          while :; do aws autoscaling record-lifecycle-action-heartbeat $hook || :; sleep 300; done
      }

      # Gives up after an hour, because the group may have no such hook.
      complete_hook() {
          for _ in $(seq 360); do
              aws autoscaling complete-lifecycle-action $hook --lifecycle-action-result "$1" && return
              sleep 10
          done
          return 1
      }

      # "Not failed" is not enough: a unit that is stopped between two restarts is inactive. systemd also reports
      # success for a process that never ran, or that SIGTERM killed. ExecMainCode is 1 only after an exit.
      exited_cleanly() { [ "$(node Result) $(node ExecMainCode) $(node ExecMainStatus)" = "success 1 0" ]; }

      # A data directory that is elsewhere, or can't be read, counts as having data.
      has_no_data() {
          if grep -rqsiE '^[^#]*data[-_]dir' /etc/netsy/*.env /etc/systemd/system/netsy-node.service*; then return 1; fi
          mkdir -p /var/lib/netsy && files=$(ls -A /var/lib/netsy) || return 1
          [ -z "$files" ] || netsyctl data-dir unused /var/lib/netsy
      }

      # Returns once the disk may be deleted. $1 is the hook's result that deletes it.
      stop_node() {
          while :; do
              systemctl stop netsy-node.service || : # the package may be missing
              if exited_cleanly; then return; fi
              if has_no_data; then
                  systemctl mask --runtime --now netsy-node.service # cloud-init may be about to start it
                  return
              fi
              echo "The node did not exit with status 0. Keeping the machine until it has rejoined and stopped cleanly."
              echo "To delete its disk, which may hold the only copy of writes, run:"
              echo "aws autoscaling complete-lifecycle-action $hook --lifecycle-action-result $1"
              until systemctl start netsy-node.service; do sleep 5; done
          done
      }

      # /keepz succeeds while the node loads, so only a boot that has failed runs out of time.
      await_ready() {
          failing=0
          until probe readyz; do
              if probe keepz; then failing=0; else failing=$((failing + 5)); fi
              [ "$failing" -le "$BOOT_SECONDS" ] || return 1
              sleep 5
          done
      }

      result=CONTINUE
      case $1 in
      join)
          extend_hook &
          if ! await_ready; then
              echo "The node has not joined within $BOOT_SECONDS s. Giving up this machine. The node's last log lines:"
              journalctl --unit netsy-node.service --lines 10 --output cat || :
              result=ABANDON
              stop_node $result
          fi
          systemctl disable --no-reload netsy-join.service # a reboot is no launch
          ;;
      leave)
          until [ "$(metadata autoscaling/target-lifecycle-state)" = Terminated ]; do sleep 5; done
          extend_hook &
          systemctl stop netsy-join.service
          stop_node $result
          ;;
      esac
      complete_hook $result
  - path: /etc/systemd/system/netsy-join.service
    permissions: "0644"
    content: |
      [Unit]
      Description=Tell the auto-scaling group whether the Netsy node has joined
      Wants=network-online.target
      After=network-online.target

      [Service]
      Environment=BOOT_SECONDS=600
      ExecStart=/usr/local/lib/netsy/lifecycle join
      StandardOutput=journal+console

      [Install]
      WantedBy=multi-user.target
  - path: /etc/systemd/system/netsy-leave.service
    permissions: "0644"
    content: |
      [Unit]
      Description=Stop the Netsy node before the auto-scaling group terminates its machine
      Wants=network-online.target
      After=network-online.target

      [Service]
      ExecStart=/usr/local/lib/netsy/lifecycle leave
      StandardOutput=journal+console
      Restart=on-failure
      RestartSec=5

      [Install]
      WantedBy=multi-user.target
# cloud-init joins these lines into one shell script.
runcmd:
  # These units start first, so that they give up the machine if a later command never succeeds.
  - systemctl enable --now --no-block netsy-join.service netsy-leave.service
  - retry() { until "$@"; do sleep 5; done; }
  # User data is no secret, so the key is not in it. Installing the package gives the key its owner.
  - (umask 077; retry aws ssm get-parameter --region eu-central-1 --name /netsy-prod/master.key --with-decryption --query Parameter.Value --output text > /etc/netsy/master.key)
  # Better: bake the package into the image. --force-confold keeps the settings written above.
  - retry aws s3 cp "s3://my-packages/netsy_1.0.0-1_amd64.deb" /run/netsy.deb
  - retry apt-get install -y -o DPkg::Lock::Timeout=60 -o Dpkg::Options::=--force-confold /run/netsy.deb
  - systemctl enable --now --no-block netsy-node.service
