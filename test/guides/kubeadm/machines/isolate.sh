# Makes the host's files read-only in this mount namespace, except for the current directory and $REPORTS. Pods write
# to /tmp, so it becomes an overlay. That would hide these two, which therefore wait in /run.
mount -t tmpfs tmpfs /run
kept=("$PWD" ${REPORTS:+"$REPORTS"})
for dir in "${kept[@]}"; do mount --mkdir --bind "$dir" "/run/kept$dir"; done
mkdir -m 1777 /run/upper /run/work
mount -t overlay overlay -o lowerdir=/tmp,upperdir=/run/upper,workdir=/run/work /tmp
for dir in "${kept[@]}"; do mount --mkdir --move "/run/kept$dir" "$dir"; done
cd "$PWD"
mkdir -p home tmp
export HOME=$PWD/home TMPDIR=$PWD/tmp AWS_EC2_METADATA_DISABLED=true
unset KUBECONFIG "${!XDG_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
for dir in / /sys; do mount -o remount,bind,ro $dir; done
