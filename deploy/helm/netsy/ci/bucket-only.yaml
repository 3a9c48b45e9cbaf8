# A bucket, accessed with the machines' identity. The pods need no CA and no cluster file.
bucket: s3://my-netsy-bucket/prod?region=eu-central-1
encryption:
  keySecret: netsy-key

# Optional: lets clients with a certificate connect.
service:
  caSecret: netsy-clients-ca
