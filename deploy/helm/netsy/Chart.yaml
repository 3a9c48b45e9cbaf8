apiVersion: v2
name: netsy
description: An etcd-compatible key-value store whose permanent home is object storage.
type: application
# make release replaces both versions.
version: 0.1.0
appVersion: "0.1.0"
# The pods' preStop sleep needs this version.
kubeVersion: ">=1.30.0-0"
home: https://github.com/netsy-io/netsy
sources:
  - https://github.com/netsy-io/netsy
keywords: [etcd, kubernetes, object-storage]
