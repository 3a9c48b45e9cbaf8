# The user data is that of deploy/cloud-init, with its example values replaced. This file adds the keys
# and certificates, the client listener and the registration at the load balancer.
locals {
  example = yamldecode(replace(replace(replace(
    file("${path.module}/../../cloud-init/aws-auto-scaling-group.yaml"),
    "eu-central-1", local.region),
    "netsy-prod", local.group),
    "/s3://my-packages/[^\"]+/", "s3://${aws_s3_object.package.bucket}/${aws_s3_object.package.key}",
  ))

  # The files are listed by their paths in /etc/netsy.
  tls = var.folder != null ? {
    keys         = tomap({ "master.key" = "${var.folder}/master.key", "tls/clients-ca.key" = "${var.folder}/machine/tls/clients-ca.key" })
    certificates = tomap({ "tls/clients-ca.crt" = "${var.folder}/machine/tls/clients-ca.crt" })
    environment  = tomap({ NETSY_CA_KEY_FILE = "/etc/netsy/tls/clients-ca.key" })
    } : {
    keys         = tomap({ "master.key" = var.files.master_key, "tls/server.key" = var.files.server_key })
    certificates = tomap({ "tls/clients-ca.crt" = var.files.ca_cert, "tls/server.crt" = var.files.server_cert })
    environment  = tomap({ NETSY_CERT_FILE = "/etc/netsy/tls/server.crt", NETSY_KEY_FILE = "/etc/netsy/tls/server.key" })
  }

  environment = merge({
    NETSY_BUCKET                = local.bucket_urls.main
    NETSY_ENCRYPTION_KEY        = "/etc/netsy/master.key"
    NETSY_LISTEN_CLIENT_URLS    = "https://0.0.0.0:2379"
    NETSY_ADVERTISE_CLIENT_URLS = local.endpoint
    NETSY_TRUSTED_CA_FILE       = "/etc/netsy/tls/clients-ca.crt"
    NETSY_CLIENT_CERT_AUTH      = "true"
    NETSY_LOG_FORMAT            = "json"
  }, local.tls.environment, var.backup == null ? {} : { NETSY_BACKUP_BUCKET = local.bucket_urls.copy }, var.environment)

  public_files = merge(local.tls.certificates, { "cluster.jsonc" = var.files.config })

  user_data = merge(local.example, {
    write_files = concat(
      [for f in local.example.write_files : f.path != "/etc/netsy/node.env" ? f : merge(f, {
        content = join("", [for name, value in local.environment : "${name}=\"${replace(value, "/[\\\\\"$`]/", "\\$0")}\"\n"])
      })],
      [for name, source in local.public_files : { path = "/etc/netsy/${name}", permissions = "0644", content = file(source) } if source != null],
    )

    runcmd = concat(
      slice(local.example.runcmd, 0, 2), # they start the hooks' units, and define retry
      ["export AWS_DEFAULT_REGION=${local.region}"],
      # Installing the package then gives the keys their owner.
      [for name, key in aws_ssm_parameter.key :
        "(umask 077; retry aws ssm get-parameter --name ${key.name} --with-decryption --query Parameter.Value --output text | base64 -d > /etc/netsy/${name})"
      ],
      ["retry aws elbv2 register-targets --target-group-arn ${aws_lb_target_group.clients.arn} --targets Id=$(cat /var/lib/cloud/data/instance-id)"],
      slice(local.example.runcmd, 3, length(local.example.runcmd)), # without the example's own way to the master key
    )
  })
}
