# Makes the host's files read-only in this mount namespace, except for the current directory and the overlays.
mount --bind . .
cd "$PWD"
mkdir -p home tmp
export HOME=$PWD/home TMPDIR=$PWD/tmp AWS_EC2_METADATA_DISABLED=true
unset KUBECONFIG "${!XDG_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
for dir in / /sys; do mount -o remount,bind,ro $dir; done
