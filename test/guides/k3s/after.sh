# In k3s' place: two servers agree about the cluster's keys, each once more after a restart; then
# kube-apiserver runs with the flags that k3s gives it for the datastore.
trap 'echo "failed: $BASH_COMMAND"' ERR
config=/etc/rancher/k3s/config.yaml
k3s-datastore $config > flags-1 2> said-1 & one=$!
k3s-datastore $config > flags-2 2> said-2 & two=$!
wait $one || { cat said-1; exit 1; }
wait $two || { cat said-2; exit 1; }
cmp flags-1 flags-2
sort said-1 said-2 | tr '\n' ',' | grep -x 'bootstrap data is there already,bootstrap data was saved,'
k3s-datastore $config 2>&1 > /dev/null | grep -x 'bootstrap data is there already'
cat flags-1

start_apiserver $(cat flags-1)
kubectl get --raw '/readyz?verbose' | grep -F '[+]etcd ok'
kubectl create namespace guide
kubectl -n guide get configmaps --watch --output-watch-events -o 'jsonpath={.type} {.object.metadata.name}{"\n"}' > watched.log &
kubectl -n guide create configmap one --from-literal=a=1
kubectl -n guide delete configmap one
await grep '^DELETED one$' watched.log
grep ' one$' watched.log | tr '\n' ',' | grep -x 'ADDED one,DELETED one,'
kill $apiserver
wait $apiserver
if grep -E '^[EF][0-9]{4}' logs/kube-apiserver.log | grep -iE 'etcd|compact|storage|watch'; then exit 1; fi

# The keys of both are in one Netsy: what k3s keeps beside what kube-apiserver keeps.
netsyctl log --bucket s3://my-bucket/prod | tail -3
