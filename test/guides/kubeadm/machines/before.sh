# Creates the page's machines. This shell runs on cp-1, and there is a cp-N for each N in OTHERS.
trap 'echo "failed: $BASH_COMMAND"' ERR
trap '[ $? = 0 ] || tail -n 30 "$work"/logs/*cp-?.log /var/log/pods/*/*/*.log' EXIT
work=$PWD
mkdir -p logs
"$MACHINES/image.sh"
"$MACHINES/services.sh" cp-1
on() { nsenter -t "$(cat "$work/$1.pid")" --net --uts --ipc --mount --pid -- "${@:2}"; }
on_second() { on cp-2 "$@"; }
for n in $OTHERS; do
  echo "10.0.0.2$n cp-$n" >> /etc/hosts
  unshare --net --uts --ipc --mount --pid --fork --kill-child "$MACHINES/second.sh" "$n" > "logs/cp-$n.log" 2>&1 &
  until [ -s "cp-$n.pid" ]; do sleep 0.1; done
  ip link add "cp-$n" type veth peer name eth0 netns "$(cat "cp-$n.pid")"
  ip link set "cp-$n" up
  echo 1 > "/proc/sys/net/ipv4/conf/cp-$n/proxy_arp" # the others reach each other through cp-1
  ip route add "10.0.0.2$n" dev "cp-$n" src 10.0.0.21
  until [ -f "cp-$n.up" ]; do sleep 0.2; done
done

# Wraps kubeadm with two changes. join runs on each other machine, with init's output in place of "…". And one
# check is ignored: SystemVerification refuses version 1 of control groups, which this machine may have.
kubeadm() {
  local ignored=SystemVerification args=() a
  case $1 in
    init) command kubeadm "$@" --ignore-preflight-errors=$ignored 2>&1 | tee "$work/init.log" ;;
    join)
      for a; do
        [ "$a" != … ] || a=$(grep -m 1 -o -- "${args[-1]} [^ ]*" "$work/init.log" | cut -d' ' -f2)
        args+=("$a")
      done
      for n in $OTHERS; do on "cp-$n" kubeadm "${args[@]}" --ignore-preflight-errors=$ignored; done ;;
    upgrade)
      ignored+=,CreateJob,ControlPlaneNodesReady # these need a pod network
      if [ "$2" = node ]; then
        for n in $OTHERS; do on "cp-$n" kubeadm "$@" --ignore-preflight-errors=$ignored; done
      else
        command kubeadm "$@" --ignore-preflight-errors=$ignored
      fi ;;
    *) command kubeadm "$@" ;;
  esac
}
