# The bucket of the page, and its credentials on each machine.
mkdir -p s3/my-bucket
versitygw --quiet --port 10.0.0.10:7070 --access test-key --secret test-secret posix "$PWD/s3" > logs/s3.log 2>&1 &
printf '[default]\naws_access_key_id = test-key\naws_secret_access_key = test-secret\n' > credentials
credentials=(install -D -m 0600 "$work/credentials" /etc/kubernetes/pki/etcd/bucket-credentials)
"${credentials[@]}"
for n in $OTHERS; do on "cp-$n" "${credentials[@]}"; done

# await COMMAND retries the command for a few minutes.
await() {
  for _ in $(seq 200); do
    "$@" > /dev/null 2>&1 && return
    sleep 1
  done
  "$@"
}
# served N: the serial number of the certificate that Netsy serves on cp-N. The handshake fails later, without a client certificate.
served() { { openssl s_client -connect "10.0.0.2$1:2379" < /dev/null 2> /dev/null || :; } | openssl x509 -noout -serial; }
note_certificates() { for n in 1 $OTHERS; do served "$n" > "$work/serial-$n"; done; }
renewed() { served "$1" | grep -vxFf "$work/serial-$1"; }
