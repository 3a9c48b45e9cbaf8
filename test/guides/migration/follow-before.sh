# The package's files, on the shell's own machine. Everything runs as root.
machine=workstation
mkdir -p /etc/netsy/tls /var/cache/netsy-follower
cp "$REPOSITORY"/systemd/{netsy,follower}.env /etc/netsy
cp "$REPOSITORY/docs/cluster.example.jsonc" /etc/netsy/cluster.jsonc
systemd-tmpfiles() { :; }

# follower_unit VERB runs the unit's command with the unit's environment.
follower_unit() {
  setting() { sed -n "s/^$1=-\?//p" "$REPOSITORY/systemd/netsy-follower.service"; }
  case $1 in
    enable | start)
      env $(setting Environment) $(grep -h '^[A-Z]' $(setting EnvironmentFile)) sh -c "exec $(setting ExecStart | sed 's,/usr/bin/,,')" >> logs/follower.log 2>&1 &
      follower=$! ;;
    stop)
      kill $follower
      wait $follower ;;
  esac
}

is_healthy() { command netsyctl status | grep ^healthy; }
uids() { kubectl get -n shop -o json "$@" | jq -er '.items[] | .kind + " " + .metadata.name + " " + .metadata.uid'; }
all_uids() {
  uids namespace/shop crd/lamps.example.com
  uids configmaps,secrets,deployments,replicasets
  uids lamps --all-namespaces
}
