# Netsy's targets. `make` lists them.
.DEFAULT_GOAL := help
SHELL := /bin/bash

VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS := -X github.com/netsy-io/netsy/internal/base/version.version=$(VERSION)
# Leaves out what Google's client has for gRPC to its storage, which Netsy reaches by HTTP: a quarter of each binary.
TAGS := disable_grpc_modules
# Tests and the programs that they build have the same tags, and so share compiled packages. Vetting is left to make lint.
export GOFLAGS := $(shell go env GOFLAGS) -tags=$(TAGS) -vet=off
# SQLite then commits with fdatasync. fsync also waits until the file's times are written: 625 µs a commit instead of 421.
export CGO_CFLAGS := $(filter-out -DHAVE_FDATASYNC,$(shell go env CGO_CFLAGS)) -DHAVE_FDATASYNC
# Property tests try the same cases in each run. RAPID_SEED=0 lets them choose new ones.
export RAPID_SEED ?= 1
# Packages tested at once: more than a small machine has cores, since most tests of clusters wait.
PACKAGES_AT_ONCE := -p $(shell echo $$(($$(getconf _NPROCESSORS_ONLN) + 2)))
BINARIES := netsy-node netsy-elector netsy-compactor netsyctl
NODES ?= 1
DIR ?= dev-data
# RACE=-race turns the race detector on.
RACE ?=
TESTFLAGS ?=

.PHONY: help
help: ## List the targets.
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F':.*## ' '{printf "  make %-18s %s\n", $$1, $$2}'

.PHONY: build
build: ## Build the binaries into bin/.
	go build -ldflags '$(LDFLAGS)' -o bin/ $(addprefix ./cmd/,$(BINARIES))

.PHONY: dev
dev: build ## Run a local cluster until Ctrl-C (DIR=dev-data).
	@exec bin/netsyctl dev --nodes $(NODES) --dir $(DIR)

# What make test leaves to make test-long. Not by -short, with which the race detector runs them.
LONG_TESTS := ^(TestStorm|TestManyConnections|TestRangeStreamIsRange|TestFollowRule|TestSorter|FuzzDamagedFile)$$

.PHONY: test
test: ## Run the quick tests of the packages, some with whole clusters. The other targets have the long ones.
	go test -short -skip '$(LONG_TESTS)' $(PACKAGES_AT_ONCE) $(RACE) $(TESTFLAGS) $$(go list ./pkg/... ./internal/... ./docs | grep -v /devcluster)

.PHONY: test-unit
test-unit: ## Run all tests of the main module, also the long ones (RACE=-race for the race detector).
	go test $(RACE) $(TESTFLAGS) ./...

.PHONY: test-long
test-long: ## Run the longest of the tests that make test leaves out: simulated clusters, elections among kills, processes.
	go test $(RACE) $(TESTFLAGS) ./test/process ./test/released ./test/simulation ./internal/ctl ./internal/replica/primary ./pkg/compactor ./pkg/datafile ./pkg/elector ./pkg/etcdapi ./internal/bucket/leaderlock ./internal/kv/mvcc
	go test -short $(RACE) $(TESTFLAGS) ./pkg/devcluster

.PHONY: test-objectstore
test-objectstore: ## Run the object-store suite against real S3 and GCS servers.
	cd test/objectstore && go test $(RACE) $(TESTFLAGS) ./...

.PHONY: test-azure
test-azure: ## Run the object-store suite against Azurite, the emulator of Azure Blob Storage (needs npm).
	@command -v npm >/dev/null || { apt-get update -qq && apt-get install -qqy --no-install-recommends npm; }
	npm install --silent --no-save --no-package-lock --prefix bin/azurite azurite@3.37.0
	cd test/objectstore && AZURITE=$(CURDIR)/bin/azurite/node_modules/.bin/azurite-blob go test $(RACE) -count=1 $(TESTFLAGS) -run Azure .

.PHONY: test-minio
test-minio: ## Run the object-store suite and the fault runs against a real MinIO (a quarter of an hour to build it first).
	mkdir -p bin/minio && cd bin/minio && { test -f go.mod || go mod init minio; } && \
	  go get -tool github.com/minio/minio@v0.0.0-20260212201848-7aac2a2c5b7c && go build -ldflags=-s -o minio github.com/minio/minio
	cd test/objectstore && MINIO=$(CURDIR)/bin/minio/minio go test -count=1 $(TESTFLAGS) -run S3 .
	cd test/faults && MINIO=$(CURDIR)/bin/minio/minio go test -count=1 -timeout 60m $(TESTFLAGS) -run 'Kills|Storm' . $(FAULTFLAGS)

.PHONY: test-faults
test-faults: ## Kill, cut off and starve three real nodes and two electors (FAULTFLAGS="-duration 10m -seed 4").
	cd test/faults && go test $(RACE) -count=1 -timeout 100m $(TESTFLAGS) . $(FAULTFLAGS)

.PHONY: test-failover
test-failover: ## Measure how long writes stop when the Primary goes (FAULTFLAGS="-runs 30").
	cd test/faults && go test -count=1 -timeout 60m -v -run '^TestFailover$$' . $(or $(FAULTFLAGS),-runs 30)

.PHONY: test-upgrade
test-upgrade: ## Upgrade a cluster of each release under load, and go back.
	test/upgrade/build.sh
	go test -count=1 -timeout 10m $(RACE) $(TESTFLAGS) ./test/upgrade

.PHONY: test-applications
test-applications: ## Run Vault, Traefik, CoreDNS and Patroni on three nodes, and kill the Primary (CI=true: none may be missing).
	test/applications/setup.sh
	cd test/applications && go test -count=1 -timeout 15m $(TESTFLAGS) ./...

.PHONY: test-diff
test-diff: ## Compare Netsy with a real etcd, request by request.
	cd test/etcddiff && go test $(RACE) $(TESTFLAGS) ./...

.PHONY: test-migration
test-migration: ## Import from real etcds and from kine on three databases, go on with kube-apiserver, and export to an etcd.
	@{ command -v mariadbd && ls /usr/lib/postgresql/*/bin/postgres; } >/dev/null 2>&1 || ! command -v apt-get >/dev/null || \
	  { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -qqy --no-install-recommends postgresql mariadb-server-core mariadb-client-core >/dev/null; }
	cd test/migration && go test $(RACE) $(TESTFLAGS) ./...
	cd test/kubernetes && go test -count=1 -timeout 30m -run TestMigrationFromOthers $(TESTFLAGS) .

.PHONY: test-conformance
test-conformance: ## Run kube-apiserver's own storage suites against Netsy (TARGET=netsy-replica: through a replica).
	cd test/conformance && go run . -target $(or $(TARGET),netsy)

.PHONY: test-etcd
test-etcd: ## Run etcd's own tests against Netsy (ETCDFLAGS="-suites common -run Lease").
	cd test/internal/upstream && go test $(TESTFLAGS) ./...
	cd test/etcdsuite && go test $(TESTFLAGS) . && go run . $(ETCDFLAGS)

.PHONY: test-kubernetes
test-kubernetes: ## Run a real kube-apiserver on Netsy, of one node and of three (KUBERNETES=1.34 for the older release).
	cd test/kubernetes && NETSY_TEST_KUBERNETES=$(KUBERNETES) go test -count=1 -timeout 20m -skip TestMigrationFromOthers $(TESTFLAGS) ./...

.PHONY: test-deploy
test-deploy: ## Check the Helm chart (also by a real kube-apiserver), the container and the compose file.
	cd test/deploy && go test -count=1 -timeout 30m $(TESTFLAGS) ./...

.PHONY: test-monitoring
test-monitoring: ## Check the dashboard and the alerts by Prometheus itself, against a real cluster.
	cd test/monitoring && go test -count=1 -timeout 20m $(TESTFLAGS) ./...

.PHONY: test-statuspage
test-statuspage: ## Open the status page in a real browser (NETSY_SCREENSHOTS=dir keeps pictures).
	@command -v chromium >/dev/null || command -v google-chrome >/dev/null || \
	  { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends chromium fonts-dejavu-core; } || \
	  { echo "Chromium is needed: install the package chromium"; exit 1; }
	cd test/statuspage && go test -count=1 -timeout 15m $(TESTFLAGS) ./...

.PHONY: lint
lint: ## go vet, staticcheck and gofmt, in every module.
	@test -z "$$(gofmt -l cmd internal pkg test)" || { echo "gofmt is needed on:"; gofmt -l cmd internal pkg test; exit 1; }
	go mod tidy -diff
	@staticcheck=$$(go tool -modfile=tools/go.mod -n staticcheck) && for m in go.mod test/*/go.mod test/guides/*/go.mod test/internal/*/go.mod; do \
	  echo "lint $$(dirname $$m)"; (cd $$(dirname $$m) && go vet ./... && $$staticcheck ./...) || exit 1; done

.PHONY: generate
generate: ## Generate code from proto/.
	cd proto && go tool -modfile=../tools/go.mod buf lint && go tool -modfile=../tools/go.mod buf generate

.PHONY: check-generate
check-generate: generate ## Fail if generated code is not what proto/ says.
	@git diff --exit-code -- pkg/netsypb || { echo "generated code is stale: run 'make generate' and commit"; exit 1; }

.PHONY: fuzz
fuzz: ## Fuzz every decoder for FUZZTIME each.
	@for p in $$(grep -rl --include='*_test.go' '^func Fuzz' internal pkg | xargs -n1 dirname | sort -u); do \
	  for f in $$(grep -ho '^func Fuzz[A-Za-z0-9_]*' $$p/*_test.go | cut -c6-); do \
	    go test -run '^$$' -fuzz "^$$f$$" -fuzztime $${FUZZTIME:-30s} ./$$p || exit 1; done; done

.PHONY: simulate
simulate: ## Simulate clusters under faults, seed by seed (SIMFLAGS="-seed 1 -budget 10m -duration 1m").
	go test ./test/simulation -run '^TestSwarm$$' -count=1 -timeout 0 -args $(or $(SIMFLAGS),-seed $$(date +%s) -budget 10m -duration 1m)

.PHONY: simulate-mutations
simulate-mutations: ## Take safety rules out of the product one by one, and see the simulation notice.
	go test ./test/simulation -run '^TestMutations$$' -count=1 -timeout 0 -v -args -mutations $(or $(MUTATIONS),.)

.PHONY: model
model: ## Check the model of the protocol: two minutes of it (test/model/README.md has the rest).
	test/model/run.sh quick

.PHONY: bench
bench: ## Measure Netsy beside etcd, kine and T4 in one run, about an hour (BENCHFLAGS="-shapes create -clients 64").
	cd test/bench && go run . $(BENCHFLAGS)

.PHONY: bench-quick
bench-quick: ## The same with fewer clients and sizes, in under 5 minutes.
	cd test/bench && go run . -quick $(BENCHFLAGS)

.PHONY: bench-large
bench-large: ## Fill three nodes with ten million keys, and let a Kubernetes of 5,000 nodes work on them, one to two hours (BENCHFLAGS="-value 256").
	cd test/bench && go run . -shapes large,kubernetes $(BENCHFLAGS)

.PHONY: microbench
microbench: ## Run the micro-benchmarks into bin/microbench/, minutes (BENCH=Tree, COUNT=6, BENCHTIME=200ms).
	test/microbench/run.sh

.PHONY: microbench-compare
microbench-compare: ## Run them at another revision and here in turns, and compare (BASE=main).
	@test -n "$(BASE)" || { echo "BASE names the revision to compare with"; exit 1; }
	test/microbench/run.sh "$(BASE)"

.PHONY: clean
clean: ## Remove what was built and the local cluster's data.
	rm -rf bin dist dev-data

.PHONY: packages
packages: ## Build the deb and the rpm into dist/ (ARCH=amd64; VERSION=1.2.3 for a release).
	deploy/packages/build.sh dist

.PHONY: release
release: ## Build a release into dist/: packages, archive, bill of materials, checksums (ARCH, VERSION).
	deploy/packages/release.sh dist

.PHONY: test-packaging
test-packaging: ## Check systemd units, packages, releases and cloud-init examples (needs systemd-analyze).
	cd test/packaging && go test -count=1 -timeout 20m $(TESTFLAGS) ./...

.PHONY: test-guides
test-guides: ## Run the guides as they are written (GUIDES="quickstart tls" for some; Linux namespaces).
	test/guides/run.sh $(GUIDES)

.PHONY: test-kubeadm
test-kubeadm: ## Run kubeadm init and join with kubelets and containers (root; 5 to 10 minutes).
	test/guides/kubeadm/setup.sh
	cd test/guides/kubeadm && NETSY_TEST_KUBEADM=yes go test -count=1 -timeout 30m -v -run TestMachines $(TESTFLAGS) .

.PHONY: test-systemd
test-systemd: ## Install the deb on a Debian that boots with systemd, and live through its life there (root).
	test/systemd/setup.sh
	cd test/systemd && go test -count=1 -timeout 20m -v $(TESTFLAGS) ./...

.PHONY: test-image
test-image: ## Build the container image with buildah, and run it with podman (root).
	test/image/setup.sh
	cd test/image && go test -count=1 -timeout 30m -v $(TESTFLAGS) ./...

.PHONY: test-iam
test-iam: ## Run a cluster under the IAM policies of deploy/iam: each permission is needed, and none is missing (needs envsubst and jq).
	@{ command -v envsubst && command -v jq; } >/dev/null || { apt-get update -qq && apt-get install -qqy gettext-base jq; }
	cd test/iam && go test $(RACE) -count=1 -timeout 15m $(TESTFLAGS) ./...

.PHONY: test-api
test-api: ## Check that Go programs written against a released commit still compile and run.
	test/released/api.sh
