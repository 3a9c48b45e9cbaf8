package objectstoretest

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/base/transport"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/test/internal/cloud"
)

// remote is a store whose server is behind TLS, known by name, and issues its credentials.
type remote struct {
	objectstore.Store
	front *cloud.Front
}

// networkTimeout is the stores' timeout in these tests, so that a slow transfer outlasts it.
const networkTimeout = 2 * time.Second

// credentialsLast makes S3's client renew them every second.
const credentialsLast = 6 * time.Second

// TestNetwork checks each provider under the faults of real networks.
func TestNetwork(t *testing.T) {
	for name, open := range map[string]func(*testing.T) remote{
		"S3": func(t *testing.T) remote {
			g := startS3(t)
			cfg := g.config()
			front := frontOf(t, g.URL)
			keys, err := cfg.Credentials.Retrieve(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			setenv(t, front.AWSRole(t, keys.AccessKeyID, keys.SecretAccessKey))
			cfg.Endpoint, cfg.Timeout, cfg.Credentials = front.URL, networkTimeout, nil
			return remote{g.open(t, cfg), front}
		},
		"GCS": func(t *testing.T) remote {
			g := startFakeGCS(t)
			cfg, front := g.config(), frontOf(t, g.URL)
			setenv(t, front.GoogleAccount(t))
			cfg.Endpoint, cfg.Timeout = front.URL, networkTimeout
			return remote{g.open(t, cfg), front}
		},
		"Azure": func(t *testing.T) remote {
			a := startAzurite(t)
			cfg, front := a.config(), frontOf(t, a.URL)
			// Azurite takes the account from the path only if the host is an address.
			cfg.Endpoint = strings.Replace(front.URL, "localhost", "127.0.0.1", 1) + "/" + azuriteAccount
			cfg.Timeout = networkTimeout
			return remote{a.open(t, cfg), front}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := open(t)
			t.Run("slow uplink", r.slowUplink)
			t.Run("dead connections", r.deadConnections)
			t.Run("large packets lost", r.largePacketsLost)
			t.Run("new authority", r.newAuthority)
			if name != "Azure" { // its emulator is used with the account's key
				t.Run("credentials hang", r.credentialsHang)
				t.Run("credentials expire", r.credentialsExpire)
			}
		})
	}
}

func frontOf(t *testing.T, target string) *cloud.Front {
	front := cloud.Start(t, target, cloud.Options{HTTP2: true, CredentialsLast: credentialsLast})
	setenv(t, front.Env())
	return front
}

func setenv(t *testing.T, env []string) {
	for _, e := range env {
		name, value, _ := strings.Cut(e, "=")
		t.Setenv(name, value)
	}
}

func (r remote) create(t *testing.T, size int) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := r.Put(ctx, rand.Text(), make([]byte, size), objectstore.IfAbsent())
	return err
}

// eventually repeats a write, as all users of a store do.
func (r remote) eventually(t *testing.T) {
	t.Helper()
	var err error
	for range 10 {
		if err = r.create(t, 1); err == nil {
			return
		}
		time.Sleep(300 * time.Millisecond)
	}
	t.Fatalf("ten writes failed, want a recovery: %v", err)
}

// slowUplink sends bodies that each take twice the timeout. Each must cross the link once.
func (r remote) slowUplink(t *testing.T) {
	const size = 1 << 20
	defer r.front.Link.Limit(size * int(time.Second) / int(2*networkTimeout))()
	before := r.front.Link.Uploaded()
	if err := r.create(t, size); err != nil {
		t.Errorf("Put: %v", err)
	}
	if _, err := r.PutStream(t.Context(), "stream", bytes.NewReader(make([]byte, size)), size, objectstore.IfAbsent()); err != nil {
		t.Errorf("PutStream: %v", err)
	}
	if sent := r.front.Link.Uploaded() - before; sent > 2*size*11/10 {
		t.Errorf("%d bytes were sent, want about %d", sent, 2*size)
	}
}

// deadConnections kills more idle connections than a request has attempts.
func (r remote) deadConnections(t *testing.T) {
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() { _ = r.create(t, 1) })
	}
	wg.Wait()
	r.front.Link.DropConnections()
	if err := r.create(t, 1); err != nil {
		t.Errorf("got %v, want success on a new connection", err)
	}
}

func (r remote) largePacketsLost(t *testing.T) {
	restore := r.front.Link.DropLarge(8 << 10)
	_, err := r.Put(t.Context(), "large", make([]byte, 64<<10), objectstore.Always())
	if err == nil || !strings.Contains(err.Error(), "no useful answer") {
		t.Errorf("got %v, want a stall", err)
	}
	if err := r.create(t, 1); err != nil {
		t.Errorf("got %v, want small writes to succeed", err)
	}
	restore()
}

func (r remote) newAuthority(t *testing.T) {
	r.front.ChangeAuthority(t)
	r.eventually(t)
}

func (r remote) credentialsHang(t *testing.T) {
	r.front.IgnoreNextRenewal()
	for r.front.WillIgnoreRenewal() {
		// Google's library renews in the background, so the old token may expire while a request is on its way.
		err := r.create(t, 1)
		if err != nil && !strings.Contains(err.Error(), "no credentials") && !strings.Contains(err.Error(), "Storage refused the credentials") {
			t.Fatalf("got %v, want the credentials named as the cause", err)
		}
	}
	r.eventually(t)
}

func (r remote) credentialsExpire(t *testing.T) {
	time.Sleep(credentialsLast)
	client := &http.Client{Transport: &transport.Transport{CABundle: r.front.Bundle}}
	defer client.CloseIdleConnections()
	resp, err := client.Get(r.front.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); !bytes.Contains(body, []byte("ExpiredToken")) {
		t.Errorf("a request without new credentials got %q, want a refusal", body)
	}
	if err := r.create(t, 1); err != nil {
		t.Errorf("got %v, want success with new credentials", err)
	}
}
