# A Netsy cluster in an AWS auto-scaling group. docs/install/aws.md explains how to use it.
# The module reads ../../iam and ../../cloud-init, so keep it inside the deploy directory.

terraform {
  required_version = ">= 1.11" # for write-only arguments, which keep the keys out of the state

  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 6.46"
    }
  }
}

data "aws_caller_identity" "current" {}
data "aws_partition" "current" {}
data "aws_region" "current" {}

data "aws_subnet" "nodes" {
  count = length(var.subnet_ids)
  id    = var.subnet_ids[count.index]
}

locals {
  policies   = "${path.module}/../../iam/s3"
  arn_prefix = "arn:${data.aws_partition.current.partition}:"
  region     = data.aws_region.current.region
  vpc_id     = data.aws_subnet.nodes[0].vpc_id
  endpoint   = "https://${var.dns_name}:2379"

  # Another prefix is another cluster. The new name replaces the whole group, where a rolling update would
  # serve both clusters at one address.
  group = "${var.name}-${var.prefix}"
}
