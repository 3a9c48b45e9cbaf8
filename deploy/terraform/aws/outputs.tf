output "endpoint" {
  description = "The client address, for --etcd-servers."
  value       = local.endpoint
}

output "bucket_url" {
  description = "The cluster's bucket, for netsyctl --bucket."
  value       = local.bucket_urls.main
}

output "group_name" {
  description = "Name of the auto-scaling group."
  value       = aws_autoscaling_group.nodes.name
}

output "role_name" {
  description = "The machines' IAM role, to which you can attach more policies."
  value       = aws_iam_role.node.name
}

output "operator_policy_arns" {
  description = "Policies for the people who run netsyctl, one for each bucket."
  value       = [for policy in aws_iam_policy.operator : policy.arn]
}
