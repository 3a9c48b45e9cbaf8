package standing

import (
	"net"
	"testing"

	"github.com/netsy-io/netsy/internal/base/testutil"
	"github.com/netsy-io/netsy/internal/bucket/registry"
)

func TestStandbyToleratesOnlyEtcdsPorts(t *testing.T) {
	testutil.RealTime(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	defer taken.Close()
	address := taken.Addr().String()
	ports := []Port{{Network: "tcp", Address: address, Explain: func(err error) error { return err }}}
	etcd := registry.Cutover{Members: []registry.Member{{PeerURLs: []string{"https://" + address}}}}
	testutil.Equal(t, "beside another program, the success", rehearsePorts(ports, registry.Cutover{}) == nil, false)
	testutil.Equal(t, "beside etcd, the error", rehearsePorts(ports, etcd), nil)
	testutil.Equal(t, "etcd's absence", checkEtcdHasLeft(ports, etcd) == nil, false)
}
