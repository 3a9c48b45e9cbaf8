resource "aws_iam_role" "node" {
  name               = "${var.name}-node"
  assume_role_policy = file("${local.policies}/trust/ec2.json")
}

resource "aws_iam_instance_profile" "node" {
  name = aws_iam_role.node.name
  role = aws_iam_role.node.name
}

resource "aws_iam_role_policy" "bucket" {
  for_each = local.buckets
  name     = each.value.policy
  role     = aws_iam_role.node.name
  policy   = local.documents[each.key][each.value.policy]
}

resource "aws_iam_role_policy" "user_data" {
  name = "user-data"
  role = aws_iam_role.node.name
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [for action, resources in {
      "s3:GetObject"                               = ["${aws_s3_bucket.this["main"].arn}/netsy-*.deb"]
      "ssm:GetParameter"                           = [for key in aws_ssm_parameter.key : key.arn]
      "elasticloadbalancing:RegisterTargets"       = [aws_lb_target_group.clients.arn]
      "autoscaling:CompleteLifecycleAction"        = [local.group_arn]
      "autoscaling:RecordLifecycleActionHeartbeat" = [local.group_arn]
    } : { Effect = "Allow", Action = action, Resource = resources }]
  })
}

resource "aws_iam_policy" "operator" {
  for_each = local.buckets
  name     = "${var.name}-operator-${each.key}"
  policy   = local.documents[each.key].operator-admin
}

locals {
  # Built from the name, because the policy must exist before the group.
  group_arn = "${local.arn_prefix}autoscaling:${local.region}:${data.aws_caller_identity.current.account_id}:autoScalingGroup:*:autoScalingGroupName/${local.group}"
}
