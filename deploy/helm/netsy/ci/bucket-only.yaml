# The minimum: a bucket, accessed with the machines' identity. There is no CA and no cluster file.
bucket: s3://my-netsy-bucket/prod?region=eu-central-1

# Optional: lets other pods connect, in plain text.
service:
  plainText: true
