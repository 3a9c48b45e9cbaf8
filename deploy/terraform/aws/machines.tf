data "aws_ami" "node" {
  include_deprecated = true

  filter {
    name   = "image-id"
    values = [var.image_id]
  }
}

resource "aws_launch_template" "node" {
  name                   = var.name
  image_id               = var.image_id
  instance_type          = var.instance_type
  key_name               = var.ssh_key_name
  vpc_security_group_ids = [aws_security_group.node.id]
  user_data              = base64gzip("#cloud-config\n${yamlencode(local.user_data)}") # EC2 allows 16 KB

  iam_instance_profile {
    arn = aws_iam_instance_profile.node.arn
  }

  metadata_options {
    http_endpoint = "enabled"
    http_tokens   = "required"
  }

  block_device_mappings {
    device_name = data.aws_ami.node.root_device_name
    ebs {
      volume_type = "gp3"
      volume_size = var.disk_gib
      encrypted   = true # the master key encrypts only the buckets
    }
  }
}

resource "aws_autoscaling_group" "nodes" {
  name                = local.group
  min_size            = var.machines
  max_size            = var.machines
  desired_capacity    = var.machines
  vpc_zone_identifier = var.subnet_ids

  # A wait that times out, as during a long load, taints the group, and the next apply replaces all machines.
  wait_for_capacity_timeout = "0"

  target_group_arns         = [aws_lb_target_group.keepz.arn]
  health_check_type         = "ELB"
  health_check_grace_period = 600 # it begins after the join hook

  launch_template {
    id      = aws_launch_template.node.id
    version = aws_launch_template.node.latest_version
  }

  # The user data completes these hooks. Editing them replaces the group. They are no resources of their own,
  # because a destroy would delete those first, and so release machines that hold the only copy of writes.
  dynamic "initial_lifecycle_hook" {
    for_each = { netsy-join = "LAUNCHING", netsy-leave = "TERMINATING" }
    content {
      name                 = initial_lifecycle_hook.key
      lifecycle_transition = "autoscaling:EC2_INSTANCE_${initial_lifecycle_hook.value}"
      heartbeat_timeout    = 3600
      default_result       = "ABANDON"
    }
  }

  # Replace one machine at a time, and start its successor first.
  instance_refresh {
    strategy = "Rolling"
    preferences {
      min_healthy_percentage = 100
      max_healthy_percentage = 100
      instance_warmup        = 60
    }
  }

  tag {
    key                 = "Name"
    value               = var.name
    propagate_at_launch = true
  }

  # Machines need these from their first boot until their last upload.
  depends_on = [aws_iam_role_policy.bucket, aws_iam_role_policy.user_data, aws_lb_listener.this, aws_vpc_endpoint.s3]
}
