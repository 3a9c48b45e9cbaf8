start_s3
netsy_image etcd "$ETCD_IMAGE":v1.2.{3,4}

# served N: the serial number of the certificate that Netsy serves on cp-N. The handshake fails later, without a client certificate.
served() { { openssl s_client -connect "10.0.0.2$1:2379" < /dev/null 2> /dev/null || :; } | openssl x509 -noout -serial; }
note_certificates() { for n in 1 $OTHERS; do served "$n" > "$work/serial-$n"; done; }
renewed() { served "$1" | grep -vxFf "$work/serial-$1"; }
