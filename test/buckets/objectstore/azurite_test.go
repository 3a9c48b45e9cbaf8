package objectstoretest

import (
	"bytes"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/netsy-io/netsy/internal/base/testutil/freeport"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/azure"
	"github.com/netsy-io/netsy/pkg/objectstore/storetest"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// Azurite's only account, the same everywhere: its documentation names it and its key.
const (
	azuriteAccount = "devstoreaccount1"
	azuriteKey     = "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw=="
	azuriteBucket  = "netsy"
)

// azurite is Microsoft's emulator of Azure Blob Storage, behind a proxy on loopback.
type azurite struct{ *proxy }

// startAzurite runs Azurite, Microsoft's emulator of Azure Blob Storage.
func startAzurite(t *testing.T) *azurite {
	t.Helper()
	bin := tools.Path(t, "azurite-blob")
	port := freePort(t)
	var log bytes.Buffer
	cmd := exec.Command(bin, "--blobHost", "127.0.0.1", "--blobPort", port, "--inMemoryPersistence", "--silent",
		"--disableTelemetry", "--skipApiVersionCheck")
	cmd.Stdout, cmd.Stderr = &log, &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-exited
	})
	for {
		c, err := net.Dial("tcp", "127.0.0.1:"+port)
		if err == nil {
			c.Close()
			break
		}
		select {
		case err := <-exited:
			exited <- err
			t.Fatalf("azurite ended: %v\n%s", err, log.String())
		case <-t.Context().Done():
			t.Fatal("azurite does not listen")
		default:
		}
	}
	a := &azurite{newProxy(t, "http://127.0.0.1:"+port, "")}
	cred, err := container.NewSharedKeyCredential(azuriteAccount, azuriteKey)
	if err != nil {
		t.Fatal(err)
	}
	c, err := container.NewClientWithSharedKeyCredential(a.config().Endpoint+"/"+azuriteBucket, cred, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Create(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AZURE_STORAGE_KEY", azuriteKey)
	return a
}

func freePort(t *testing.T) string {
	t.Helper()
	_, port, _ := strings.Cut(freeport.Addr(t), ":")
	return port
}

func (a *azurite) config() azure.Config {
	return azure.Config{Container: azuriteBucket, Endpoint: a.URL + "/" + azuriteAccount}
}

func (a *azurite) open(t *testing.T, cfg azure.Config) *azure.Store {
	t.Helper()
	s, err := azure.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestAzure runs the conformance suite against Azurite, each test under a key prefix of its own: with objects sent in one
// request, and with larger ones sent in blocks.
func TestAzure(t *testing.T) {
	a := startAzurite(t)
	var n atomic.Int64
	for name, part := range map[string]int64{"whole": 0, "blocks": 64 << 10} {
		t.Run(name, func(t *testing.T) {
			storetest.RunWith(t, storetest.Options{Rounds: 20, Big: 1 << 20}, func(t *testing.T) objectstore.Store {
				cfg := a.config()
				cfg.Prefix, cfg.PartSize = fmt.Sprintf("suite/%d", n.Add(1)), part
				return a.open(t, cfg)
			})
		})
	}
}

func TestNodeOnAzure(t *testing.T) {
	a := startAzurite(t)
	nodeOn(t, a.open(t, a.config()), a.proxy)
}
