package ctl

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/backup"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/peer"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

func clusterCommand() *cli.Command {
	return &cli.Command{
		Name:  "cluster",
		Usage: "show what the bucket records, hand over, recover, and move",
		Description: `All but step-down and transfer work when no node runs.

  netsyctl cluster show --config cluster.jsonc
  netsyctl cluster step-down --context prod`,
		Subcommands: []*cli.Command{
			clusterShowCommand(),
			clusterStepDownCommand(),
			clusterTransferCommand(),
			clusterForgetCommand(),
			clusterRecoverCommand(),
			clusterTrustCommand(),
			clusterMoveCommand(),
		},
	}
}

func clusterFileFlag() cli.Flag {
	return &cli.StringFlag{Name: "config", EnvVars: []string{"NETSY_CONFIG"}, Usage: "the cluster file"}
}

// tlsFlags name the certificate with which nodes are asked.
func tlsFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "tls-ca", EnvVars: []string{"NETSY_TLS_CA"}, Usage: "PEM file of the cluster's CA"},
		&cli.StringFlag{Name: "tls-cert", EnvVars: []string{"NETSY_TLS_CERT"}, Usage: "PEM file of an admin's certificate (netsyctl cert admin)"},
		&cli.StringFlag{Name: "tls-key", EnvVars: []string{"NETSY_TLS_KEY"}, Usage: "PEM file of its key"},
	}
}

// bucket is a cluster seen from its object storage.
type bucket struct {
	clusterID string
	etcdAPI   string // of the cluster file
	key       string // the setting that names the master key; empty: none
	store     objectstore.Store
	reg       *registry.Registry
}

// openBucket opens the chosen cluster. It doesn't probe the store: looking must work
// with read permission alone, and whoever writes here has looked before.
func openBucket(c *cli.Context) (*bucket, error) {
	return openChosen(c, openExisting)
}

// asker makes the questions to nodes, with the certificate that the flags name.
func asker(c *cli.Context, clusterID string) (clusterview.Ask, error) {
	d, err := dialer(c, clusterID)
	if err != nil {
		return nil, err
	}
	return clusterview.AskBy(d), nil
}

// dialer connects to nodes with that certificate, or with the command's own key if the cluster has no CA.
func dialer(c *cli.Context, clusterID string) (peer.Dialer, error) {
	x, err := chosen(c)
	if err != nil {
		return peer.Dialer{}, err
	}
	if !x.namesCertificate() {
		if src, err := adminSource(c); !errors.Is(err, errNeedsCertificate) {
			return peer.Dialer{Source: src, ClusterID: clusterID}, err
		}
	}
	if x.TLSCA == "" || x.TLSCert == "" || x.TLSKey == "" {
		return peer.Dialer{}, wrongUse("%w", errNeedsCertificate)
	}
	src, err := identity.Open(identity.Options{Files: identity.Files{CA: x.TLSCA, Cert: x.TLSCert, Key: x.TLSKey}})
	if err != nil {
		return peer.Dialer{}, fmt.Errorf("reading certificates: %w", err)
	}
	// A wrong certificate would make every node look dead.
	id, allowed := src.Identity(), peer.Policy[peerpb.Peer_GetNodeState_FullMethodName]
	if id.ClusterID != clusterID || !slices.Contains(allowed, id.Role) {
		return peer.Dialer{}, fmt.Errorf("%s is for %s, but nodes of cluster %q answer only to its roles %v: make one with netsyctl cert admin", x.TLSCert, id, clusterID, allowed)
	}
	return peer.Dialer{Source: src, ClusterID: clusterID}, nil
}

// readCluster reads cluster.json; that there is none is put into words.
func (b *bucket) readCluster(ctx context.Context) (registry.Cluster, error) {
	c, err := b.reg.Cluster(ctx)
	return c, b.inWords(ctx, err)
}

func (b *bucket) inWords(ctx context.Context, err error) error {
	if errors.Is(err, registry.ErrNotFound) {
		if marker, _ := backup.ReadMarker(ctx, b.store); marker != nil {
			return fmt.Errorf("%s holds a copy of %s, and no cluster: netsyctl verify shows where it ends, and netsyctl restore begins a cluster from it",
				b.store, marker.Source)
		}
		return fmt.Errorf("%w: cluster.json: no elector has begun work on %s: check storage in the cluster file or --bucket, or start the cluster; "+
			"if the bucket was emptied, start the nodes with their data directories and run netsyctl cluster recover", registry.ErrNotFound, b.store)
	}
	return err
}
