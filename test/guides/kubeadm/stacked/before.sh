# The bucket of the page, and its credentials on each machine.
trap '[ $? = 0 ] || tail -n 30 "$work"/logs/*cp-?.log /var/log/pods/kube-system_etcd-*/etcd/*.log' EXIT
mkdir -p s3/my-bucket
versitygw --quiet --port 10.0.0.10:7070 --access test-key --secret test-secret posix "$PWD/s3" > logs/s3.log 2>&1 &
printf '[default]\naws_access_key_id = test-key\naws_secret_access_key = test-secret\n' > credentials
credentials=(install -D -m 0600 "$work/credentials" /etc/kubernetes/pki/etcd/bucket-credentials)
"${credentials[@]}"
for n in $OTHERS; do on "cp-$n" "${credentials[@]}"; done
