#cloud-config
# User data of an AWS launch template, for an auto-scaling group of Netsy nodes: min = max = desired = 3, with a subnet
# in each of three zones. docs/vms.md explains it. Replace my-*, eu-central-1, and the group's name netsy-prod.
# The image needs curl and the AWS CLI. The instance profile needs the bucket (docs/iam.md), and
# autoscaling:CompleteLifecycleAction on the group. Open TCP ports 2381 and 8443 among the machines.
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
# This hook keeps a machine until its node has stopped with status 0, for an hour at most:
#
#   aws autoscaling put-lifecycle-hook --auto-scaling-group-name netsy-prod --lifecycle-hook-name netsy-leave \
#     --lifecycle-transition autoscaling:EC2_INSTANCE_TERMINATING --heartbeat-timeout 3600 --default-result ABANDON
#
# Once the cluster works, let the group retain such a machine after that hour, instead of deleting its disk:
#
#   aws autoscaling update-auto-scaling-group --auto-scaling-group-name netsy-prod \
#     --instance-lifecycle-policy 'RetentionTriggers={TerminateHookAbandon=retain}'
write_files:
  - path: /etc/netsy/node.env
    permissions: "0600"
    content: |
      NETSY_BUCKET=s3://my-netsy-bucket/prod?region=eu-central-1
      NETSY_LOG_FORMAT=json
  - path: /usr/local/lib/netsy/leave
    permissions: "0755"
    content: |
      #!/bin/sh
      # Waits until the group wants to terminate this machine, and releases it once the cluster no longer needs the disk.
      set -eu
      imds=${AWS_EC2_METADATA_SERVICE_ENDPOINT:-http://169.254.169.254}
      metadata() {
          token=$(curl -sSf -m 5 -X PUT -H "X-aws-ec2-metadata-token-ttl-seconds: 60" "$imds/latest/api/token")
          curl -sSf -m 5 -H "X-aws-ec2-metadata-token: $token" "$imds/latest/meta-data/$1"
      }
      until [ "$(metadata autoscaling/target-lifecycle-state)" = Terminated ]; do sleep 5; done

      # "Not failed" is not enough: a unit that is stopped between two restarts is inactive. systemd also reports
      # success for a process that never ran, or that SIGTERM killed. ExecMainCode is 1 only after an exit.
      node() { systemctl show --value --property "$1" netsy-node.service; }
      systemctl stop netsy-node.service
      until [ "$(node Result) $(node ExecMainCode) $(node ExecMainStatus)" = "success 1 0" ]; do
          echo "The node did not exit with status 0. Keeping the machine until it has rejoined and stopped cleanly."
          until systemctl start netsy-node.service; do sleep 5; done
          systemctl stop netsy-node.service
      done
      aws autoscaling complete-lifecycle-action --region eu-central-1 --auto-scaling-group-name netsy-prod \
          --lifecycle-hook-name netsy-leave --instance-id "$(metadata instance-id)" --lifecycle-action-result CONTINUE
  - path: /etc/systemd/system/netsy-leave.service
    permissions: "0644"
    content: |
      [Unit]
      Description=Stop the Netsy node before the auto-scaling group terminates its machine
      Wants=network-online.target
      After=network-online.target

      [Service]
      ExecStart=/usr/local/lib/netsy/leave
      Restart=on-failure
      RestartSec=5

      [Install]
      WantedBy=multi-user.target
runcmd:
  # Better: bake the package into the image. --force-confold keeps the settings written above.
  - [aws, s3, cp, "s3://my-packages/netsy_1.0.0-1_amd64.deb", /run/netsy.deb]
  - [apt-get, install, -y, -o, "Dpkg::Options::=--force-confold", /run/netsy.deb]
  - [systemctl, enable, --now, --no-block, netsy-node.service, netsy-leave.service]
