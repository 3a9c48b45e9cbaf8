# A stand-in for k3s: the two servers agree on the cluster's keys, and kube-apiserver runs with the flags that k3s gives it.
config=/etc/rancher/k3s/config.yaml
await has_voters 2
is_closed server-1
on server-1 "k3s-datastore $config" > flags-1 2> logs/k3s-1.log & first=$!
on server-2 "k3s-datastore $config" > flags-2 2> logs/k3s-2.log
wait $first
cmp flags-1 flags-2
sort logs/k3s-?.log | tr '\n' ',' | grep -x 'bootstrap data is there already,bootstrap data was saved,'

on server-2 '
  start_apiserver $(cat flags-2)
  kubectl create namespace guide
  kubectl -n guide create configmap one --from-literal=a=1
  kubectl -n guide get configmaps --watch --output-watch-events > logs/watch.log &'
await grep -E '^ADDED +one' logs/watch.log
if grep -E '^[EF][0-9]{4}' logs/kube-apiserver-server-2.log | grep -iE 'etcd|compact|storage|watch'; then exit 1; fi

# The second server continues without the first.
power_off server-1
await on server-2 'kubectl -n guide delete --ignore-not-found configmap one'
await grep -E '^DELETED +one' logs/watch.log
on server-2 "k3s-datastore $config" 2>&1 > /dev/null | grep -x 'bootstrap data is there already'
