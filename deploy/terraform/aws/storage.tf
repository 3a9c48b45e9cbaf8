locals {
  buckets = merge(
    { main = { name = var.bucket, region = local.region, policy = "one-command" } },
    var.backup == null ? {} : { copy = { name = var.backup.bucket, region = var.backup.region, policy = "backup-copy" } },
  )
  bucket_urls = { for key, b in local.buckets : key => "s3://${b.name}/${var.prefix}?region=${b.region}" }

  # The files of deploy/iam/s3, rendered for each bucket. Only the nodes are confined to the prefix,
  # because operators restore into other prefixes.
  documents = {
    for key, b in local.buckets : key => {
      for file in [b.policy, "operator-admin", "bucket-policy", "lifecycle"] : file => replace(
        templatefile("${local.policies}/${file}.json", { BUCKET = b.name, PREFIX = file == "operator-admin" ? "*/" : "${var.prefix}/" }),
        "arn:aws:", local.arn_prefix,
      )
    }
  }
}

# There is no force_destroy, so a bucket that holds data survives a destroy.
resource "aws_s3_bucket" "this" {
  for_each = local.buckets
  region   = each.value.region
  bucket   = each.value.name
}

resource "aws_s3_bucket_public_access_block" "this" {
  for_each                = local.buckets
  region                  = each.value.region
  bucket                  = aws_s3_bucket.this[each.key].id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

resource "aws_s3_bucket_policy" "this" {
  for_each = local.buckets
  region   = each.value.region
  bucket   = aws_s3_bucket_public_access_block.this[each.key].bucket # S3 refuses concurrent changes of a bucket
  policy   = local.documents[each.key].bucket-policy
}

resource "aws_s3_bucket_lifecycle_configuration" "this" {
  for_each = local.buckets
  region   = each.value.region
  bucket   = aws_s3_bucket_policy.this[each.key].bucket

  dynamic "rule" {
    # The file's other rules are for buckets with versioning.
    for_each = [for r in jsondecode(local.documents[each.key].lifecycle).Rules : r if can(r.AbortIncompleteMultipartUpload)]
    content {
      id     = rule.value.ID
      status = rule.value.Status
      filter {
        prefix = rule.value.Filter.Prefix
      }
      abort_incomplete_multipart_upload {
        days_after_initiation = rule.value.AbortIncompleteMultipartUpload.DaysAfterInitiation
      }
    }
  }
}

# The hash is part of the user data, so a new package starts a rolling update.
resource "aws_s3_object" "package" {
  bucket = aws_s3_bucket.this["main"].id
  key    = "netsy-${filesha256(var.files.package)}.deb"
  source = var.files.package
}

# Keys stay out of the user data, which is not encrypted, and out of the bucket that they protect.
resource "aws_ssm_parameter" "key" {
  for_each = local.tls.keys

  name             = "/netsy/${var.name}/${each.key}"
  type             = "SecureString"
  value_wo         = filebase64(each.value)
  value_wo_version = parseint(substr(filesha256(each.value), 0, 7), 16)
}
