//go:build linux

package iam

import (
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/proc"
)

// denial is a missing permission, and the messages that it must cause.
type denial struct {
	name, role, without string
	says                []string
	runs                bool // the program logs the error and keeps running
}

// TestS3Denied checks that a program that lacks a permission names the operation, the object, and the permission to
// grant.
func TestS3Denied(t *testing.T) {
	t.Parallel()
	for _, d := range []denial{
		{"list", "elector", "List:", []string{"s3:ListBucket"}, false},
		{"write the probe", "elector", "s3:PutObject on arn:aws:s3:::netsy/prod/probe/*", []string{"put of netsy/prod/probe/", "takes s3:PutObject;"}, false},
		{"delete the probe", "node", "s3:DeleteObject on arn:aws:s3:::netsy/prod/probe/*", []string{"delete_refused", "delete of netsy/prod/probe/", "takes s3:DeleteObject"}, true},
		{"read the rules", "node", "s3:GetObject on arn:aws:s3:::netsy/prod/cluster.json", []string{"get of netsy/prod/cluster.json", "takes s3:GetObject, and s3:ListBucket"}, false},
		{"become leader", "elector", "s3:PutObject on arn:aws:s3:::netsy/prod/leader/elector.json", []string{"put of netsy/prod/leader/elector.json", "takes s3:PutObject"}, false},
		{"register", "node", "s3:PutObject on arn:aws:s3:::netsy/prod/nodes/*", []string{"put of netsy/prod/nodes/node-1.json", "takes s3:PutObject"}, false},
		{"encrypt", "elector", "kms:GenerateDataKey", []string{"put of netsy/prod/probe/", "takes kms:GenerateDataKey of the bucket's KMS key"}, false},
		{"write the log", "node+elector", "s3:PutObject on arn:aws:s3:::netsy/prod/chunks/*", []string{"put of netsy/prod/chunks/0000000000000000001.netsy", "takes s3:PutObject"}, true},
		{"look", "operator-readonly", "Read:", []string{"netsy/prod/", "takes s3:GetObject, and s3:ListBucket"}, false},
	} {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			g, _ := startS3(t)
			d.check(t, newSite(t, s3Storage(t, g, d.without)))
		})
	}
}

// TestGCSDenied is TestS3Denied for Google Cloud.
func TestGCSDenied(t *testing.T) {
	t.Parallel()
	for _, d := range []denial{
		{"list", "elector", "netsyList", []string{"get of netsy/prod/cluster.json", "and storage.objects.list on the bucket"}, false},
		{"write the probe", "node", "storage.objects.create where resource.name.startsWith('projects/_/buckets/netsy/objects/prod/probe/')", []string{"put of netsy/prod/probe/", "takes storage.objects.create"}, false},
		{"replace the probe", "node", "storage.objects.delete where resource.name.startsWith('projects/_/buckets/netsy/objects/prod/probe/')", []string{"put of netsy/prod/probe/", "storage.objects.delete"}, false},
		{"write the log", "node+elector", "netsyCreate: storage.objects.create where resource.name.startsWith('projects/_/buckets/netsy/objects/prod/chunks/')", []string{"put of netsy/prod/chunks/0000000000000000001.netsy", "takes storage.objects.create"}, true},
	} {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			g, _ := startGCS(t)
			d.check(t, newSite(t, gcsStorage(t, g, d.without)))
		})
	}
}

func (d denial) check(t *testing.T, c *site) {
	var p *proc.Proc
	switch d.role {
	case "node":
		p = c.startNode("node-1", keyPrefix).Proc
	case "node+elector":
		p = c.as(d.role, keyPrefix, c.Node("node-1")).Start("--with-elector").Proc
	case "elector":
		p = c.startElector("elector-1", keyPrefix).Proc
	case "compactor":
		p = c.as(d.role, keyPrefix, c.Compactor("compactor-1")).Start("--once").Proc
	default:
		p = c.StartCtl("cluster", "show", "--config", c.config(d.role, keyPrefix))
	}
	if d.runs {
		p.AwaitOutput(t.Context(), d.says[0])
		if code := p.Stop(); code != 0 {
			t.Errorf("exit status %d", code)
		}
	} else if code := p.Exit(time.Minute); code == 0 {
		t.Error("it ended as if all were well")
	}
	out := p.Out.String()
	for _, s := range d.says {
		if !strings.Contains(out, s) {
			t.Errorf("it doesn't say %q", s)
		}
	}
	t.Log(out)
}

// TestWithoutStatusPage checks that only the status page needs its policy statement, and that it degrades without it.
func TestWithoutStatusPage(t *testing.T) {
	t.Parallel()
	g, _ := startS3(t)
	c := newSite(t, s3Storage(t, g, "StatusPage:"))
	e := c.startElector("elector-1", keyPrefix)
	node := c.startNode("node-1", keyPrefix)
	c.write(c.AwaitReady(), 2)
	for _, m := range c.Members() {
		if status, _, err := proc.Page(t.Context(), m.HealthAddr, "/"); err != nil || status != 200 {
			t.Errorf("status %d, %v", status, err)
		}
	}
	node.Stop()
	e.Stop()
}
