# life NAMESPACE WITH_ELECTOR takes a release through all that the page describes, under a writer.
life() {
  ns=$1
  test_bucket="s|s3://my-netsy-bucket[^ ']*|s3://my-bucket/$ns?endpoint=$AWS_ENDPOINT_URL\&region=$AWS_REGION|"
  trap 'echo "$ns: failed: $BASH_COMMAND"; k get pods -o wide; k exec prod-netsy-0 -- netsyctl status' EXIT
  mkdir "$ns"
  cd "$ns"
  documented 'create namespace'
  kubectl label namespace "$ns" pod-security.kubernetes.io/enforce=restricted
  for step in 'generic netsy-s3' 'netsyctl setup' 'generic netsy-key' 'generic netsy-clients-ca'; do
    documented "$step"
  done
  (documented 'netsyctl init') # its variables must not reach the later commands

  install_release "$2" --set nodes.persistence.enabled=false
  touch acknowledged
  keep_writing &
  check 3 'the installation'
  upgrade --set nodes.persistence.enabled=false

  for pod in $(k get pods -l 'app.kubernetes.io/component in (node, elector)' -o jsonpath='{.items[*].metadata.name}'); do
    evict "$pod"
    check 3 "the eviction of $pod"
  done
  if k logs -l app.kubernetes.io/component=elector --tail=-1 | grep identity_refused; then false; fi

  survivor=$(uid prod-netsy-0)
  for nodes in 2 1 3; do
    helm upgrade prod deploy/helm/netsy --namespace "$ns" --reuse-values --set nodes.replicas=$nodes > /dev/null
    check $nodes "scaling to $nodes"
    [ "$(uid prod-netsy-0)" = "$survivor" ]
  done

  await has_compacted
  helm uninstall prod --namespace "$ns"
  await is_empty
  write_values "$2"
  add_volumes 0 1 2
  documented 'helm install' --set image.tag=v1.2.4
  echo "$(service_address) prod-netsy.$ns.svc" >> /etc/hosts
  stranger=(--endpoints "https://prod-netsy.$ns.svc:2379" --cacert prod/certs/ca.crt)
  connect_with "${stranger[@]}" --cert prod/certs/client-app.crt --key prod/certs/client-app.key
  check 3 'the reinstallation'
  if etcdctl "${stranger[@]}" get w-1; then false; fi
  { netsyctl du --bucket "s3://my-bucket/$ns" 2>&1 || :; } | grep 'master key'
  k logs prod-netsy-0 | grep snapshot_loaded | grep -cvE 'revision(=|":)1\b' # init wrote the first snapshot, and only the CronJob writes later ones

  k delete pods -l app.kubernetes.io/component=node --force --grace-period=0
  check 3 'the death of all nodes'

  helm uninstall prod --namespace "$ns"
  await is_empty
  k delete pvc --all
  add_volumes 0 1 2
  install_release "$2" --set nodes.persistence.enabled=true
  check 3 'the installation with claims'
  upgrade
  roll_back
  kill $!
  trap - EXIT
}

# install_release WITH_ELECTOR FLAG... installs the last release, which then serves plain text.
install_release() {
  write_values "$1"
  sed -i 's/caSecret: .*/plainText: true/' my-values.yaml
  ln -sfn "$RELEASED_SOURCE/deploy" deploy
  documented 'helm install' --set networkPolicy.enabled=true "${@:2}"
  connect_with --endpoints "$(service_address):2379"
}

# upgrade FLAG... takes the changelog's steps from the release to this version.
upgrade() {
  ln -sfn "$SOURCE/deploy" deploy
  documented 'helm upgrade prod deploy/helm/netsy --namespace storage --reset-then-reuse-values --values' "$@"
  check 3 'the upgrade'
  all_run v1.2.4
}

roll_back() {
  documented 'helm rollback'
  check 3 'the rollback'
  all_run v1.2.3
}

start_s3
OTHERS='' etcd_image
PATH=$RELEASED_PROGRAMS:$PATH netsy_image '' registry.example.com/netsy:v1.2.3
netsy_image '' registry.example.com/netsy:v1.2.4
start_kubernetes

life split false &
split=$!
life combined true &
wait $!
wait $split
