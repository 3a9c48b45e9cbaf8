#!/bin/sh
# Fills in a policy's variables: BUCKET=my-bucket PREFIX=prod/ render.sh s3/node.json
# PREFIX is storage.key_prefix with a trailing slash, or empty. Terraform's templatefile()
# fills in the same variables. PARTITION=aws-us-gov or aws-cn makes ARNs of GovCloud or China.
# GOOGLE_ACCOUNT=name@project.iam.gserviceaccount.com replaces the service account in a file of gcs/.
set -eu
for v in $(grep -o '\${[A-Z_]*}' "$1" | tr -d '${}' | sort -u); do
	case $v in PREFIX) : "${PREFIX?}" ;; *) eval ": \"\${$v:?}\"" ;; esac
done
case ${PREFIX-} in "" | */) ;; *) echo "PREFIX must be empty or end in a slash (got $PREFIX)" >&2; exit 2 ;; esac
envsubst '$BUCKET $PREFIX $KMS_KEY_ARN $ACCOUNT $OIDC_PROVIDER $NAMESPACE $SERVICE_ACCOUNT $PROJECT $SUBSCRIPTION $RESOURCE_GROUP' < "$1" |
	sed -e "s/arn:aws:/arn:${PARTITION:-aws}:/g" -e "/serviceAccount:/s/netsy-.*gserviceaccount.com/${GOOGLE_ACCOUNT:-&}/"
