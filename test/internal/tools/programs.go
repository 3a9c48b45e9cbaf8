package tools

// Kubernetes 1.34 comes from conda-forge. Only kube-apiserver is also compiled, in later releases.
const (
	kubernetesServer conda = "kubernetes-server=1.34.3"
	kubernetesNode   conda = "kubernetes-node=1.34.3"
	kubernetesClient conda = "kubernetes-client=1.34.3"
)

// programs maps each program to its source. Compiling is the last resort, for versions that no registry has.
var programs = map[string]source{
	"netsy-node":      netsy{".", "./cmd/netsy-node"},
	"netsy-elector":   netsy{".", "./cmd/netsy-elector"},
	"netsy-compactor": netsy{".", "./cmd/netsy-compactor"},
	"netsyctl":        netsy{".", "./cmd/netsyctl"},
	"devserver":       netsy{"test", "./devserver"},
	"fill":            netsy{"test", "./internal/fill"},

	"etcd":           compiled{"test/tools/etcd-3.6", "go.etcd.io/etcd/server/v3"},
	"etcd@3.5":       compiled{"test/tools/etcd-3.5", "go.etcd.io/etcd/server/v3"},
	"etcd@3.7":       compiled{"test/kubernetes", "go.etcd.io/etcd/server/v3"},
	"etcdutl@3.7":    compiled{"test/kubernetes", "go.etcd.io/etcd/etcdutl/v3"},
	"etcdutl":        compiled{"test/tools/etcd-3.6", "go.etcd.io/etcd/etcdutl/v3"},
	"etcdctl":        compiled{"test/tools/etcd-3.6", "go.etcd.io/etcd/etcdctl/v3"},
	"etcd-devserver": compiled{"test/kubernetes", "./conformance/etcdserver"},
	"kine":           compiled{"test/kubernetes", "github.com/k3s-io/kine"},
	"t4":             compiled{"test/tools/t4", "github.com/t4db/t4/cmd/t4"},

	"kube-apiserver":               compiled{"test/kubernetes", "k8s.io/kubernetes/cmd/kube-apiserver"},
	"kube-apiserver@1.38":          compiled{"test/tools/kubernetes-1.38", "k8s.io/kubernetes/cmd/kube-apiserver"},
	"kube-apiserver@1.34":          kubernetesServer,
	"kube-controller-manager@1.34": kubernetesServer,
	"kube-scheduler@1.34":          kubernetesServer,
	"kubeadm@1.34":                 kubernetesNode,
	"kubelet@1.34":                 kubernetesNode,
	"kube-proxy@1.34":              kubernetesNode,
	"kubectl@1.34":                 kubernetesClient,
	"k3s-datastore":                compiled{"test/kubernetes", "./standin/k3s"},
	"cert-manager-issue":           compiled{"test/kubernetes", "./standin/certmanager"},
	"kms-plugin":                   compiled{"test/kubernetes", "./standin/kms"},
	"kwok":                         compiled{"test/tools/kwok", "sigs.k8s.io/kwok/cmd/kwok"},
	"exemplar":                     compiled{"test/kubernetes", "./exemplar"},

	"e2e.test":         compiled{"test/tools/kubernetes-e2e", "k8s.io/kubernetes/test/e2e"},
	"agnhost":          compiled{"test/tools/kubernetes-e2e", "k8s.io/kubernetes/test/images/agnhost"},
	"sample-apiserver": compiled{"test/tools/kubernetes-e2e", "k8s.io/sample-apiserver"},
	"ginkgo":           compiled{"test/tools/kubernetes-e2e", "github.com/onsi/ginkgo/v2/ginkgo"},

	"coredns@1.8":         conda("coredns=1.8.4"), // with the plugin for Kubernetes
	"/usr/lib/cni/bridge": debian("containernetworking-plugins"),
	"iptables":            debian("iptables"),

	"versitygw":    compiled{"test", "github.com/versity/versitygw/cmd/versitygw"},
	"weed":         conda("seaweedfs=4.18"),
	"minio":        conda("minio-server=2025.01.20.14.49.07"),
	"garage":       conda("garage=2.2.0"),
	"radosgw":      debian("radosgw"),
	"ceph-mon":     debian("ceph-mon"),
	"ceph-osd":     debian("ceph-osd"),
	"azurite-blob": npm("azurite@3.38.0"),

	"coredns": compiled{"test/tools/coredns", "."},
	"traefik": conda("traefik=3.7.1"),
	"vault":   conda("vault=2.0.1"),
	"patroni": debian("patroni python3-idna"), // its etcd client needs idna for TLS, which Debian only suggests

	"python3@etcd3":          python("etcd3"),
	"proto-loader-gen-types": npm("etcd3@1.1.2"), // the client has no program of its own, so a dependency's locates it

	"haproxy": debian("haproxy"),
	"nginx":   debian("nginx-light"),
	"dnsmasq": debian("dnsmasq-base"),

	"tofu":                   conda("opentofu=1.11.5"),
	"terraform-provider-aws": provider("6.46.0"),
	"moto_server":            conda("moto=5.1.22"),
	"aws":                    debian("awscli"),
	"python3@aws":            python("boto3 yaml"),

	"psql":     debian("postgresql"),
	"mariadbd": debian("mariadb-server-core mariadb-client-core"),

	"mariadb-install-db": debian("mariadb-server-core mariadb-client-core"),

	"prometheus": debian("prometheus"),
	"promtool":   debian("prometheus"),
	"chromium":   debian("chromium fonts-dejavu-core"),

	"actionlint":       conda("actionlint=1.7.12"),
	"buf":              conda("buf=1.66.0"),
	"helm":             conda("kubernetes-helm=4.2.0"),
	"docker-compose":   conda("docker-compose=5.5.1"),
	"buildah":          debian("buildah"),
	"podman":           debian("podman"),
	"runc":             debian("runc"),
	"containerd":       debian("containerd"),
	"mmdebstrap":       debian("mmdebstrap debian-archive-keyring"), // Ubuntu lacks the keyring
	"dpkg":             debian("dpkg"),
	"dpkg-deb":         debian("dpkg"),
	"systemd-sysusers": debian("systemd"),
	"systemd-tmpfiles": debian("systemd"),
	"systemd-analyze":  debian("systemd"),
	"systemd-nspawn":   debian("systemd-container"),

	"curl":     debian("curl"),
	"envsubst": debian("gettext-base"),

	"fuser":       debian("psmisc"),
	"fusermount3": debian("fuse3"),
	"ip":          debian("iproute2"),
	"jq":          debian("jq"),
	"npm":         nodeJS{},
	"nsenter":     debian("util-linux"),
	"openssl":     debian("openssl"),
	"strace":      debian("strace"),
	"pgrep":       debian("procps"),

	"aarch64-linux-gnu-gcc": debian("gcc-aarch64-linux-gnu libc6-dev-arm64-cross"),
	"qemu-aarch64":          debian("qemu-user"),

	"python3@datafile": python("cryptography zstandard"),
}
