//go:build linux

package iam

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

const oneCommand = "one-command"

// TestOneCommandCoversItsRoles checks that the policy for netsy-node --bucket includes those of its embedded roles.
func TestOneCommandCoversItsRoles(t *testing.T) {
	s3, gcs := s3Grants(t, oneCommand, keyPrefix), gcsGrants(t, oneCommand, keyPrefix)
	for _, role := range []string{"node", "elector", "compactor", "backup-source", follower} {
		var needs []Need
		p, err := ParsePolicy(render(t, "s3/"+role+".json", keyPrefix))
		must(t, err)
		for _, st := range p.Statement {
			for _, action := range st.Action {
				for _, resource := range st.Resource {
					needs = append(needs, Need{action, resource, map[string]string{"s3:prefix": keyPrefix}})
				}
			}
		}
		for _, g := range gcsGrants(t, role, keyPrefix) {
			c := g.(clauseGrant)
			_, quoted, _ := strings.Cut(c.clause, "'")
			needs = append(needs, Need{c.permission, strings.NewReplacer("')", "*", "'", "").Replace(quoted), nil})
		}
		if denied, _ := Judge(slices.Concat(s3, gcs), needs); len(denied) > 0 {
			t.Errorf("%s.json lacks these permissions of %s.json: %v", oneCommand, role, denied)
		}
	}
}

// TestOneCommandFitsOneIdentity checks that a machine's policies fit within the limits of one AWS role, or one Google
// Cloud service account.
func TestOneCommandFitsOneIdentity(t *testing.T) {
	const managedPolicy, inlinePoliciesOfRole = 6144, 10240 // AWS's limits, in characters other than white space
	longNames := strings.NewReplacer("arn:aws:s3:::"+bucketName, "arn:aws-us-gov:s3:::"+strings.Repeat("b", 63))
	size := func(policy string) int {
		text := longNames.Replace(string(render(t, "s3/"+policy+".json", strings.Repeat("p", 64)+"/")))
		return len(strings.Join(strings.Fields(text), ""))
	}
	alone := size(oneCommand)
	all := alone + size("backup-copy") + 2*size("kms-write")
	t.Logf("%d characters; %d with a second bucket and KMS in both", alone, all)
	if alone > managedPolicy || all > inlinePoliciesOfRole {
		t.Errorf("the limits are %d and %d characters", managedPolicy, inlinePoliciesOfRole)
	}

	const account = "vm@my-project.iam.gserviceaccount.com"
	for _, policy := range []string{oneCommand, "backup-copy"} {
		cmd := exec.Command(filepath.Join(dir, "render.sh"), filepath.Join(dir, "gcs", policy+".json"))
		cmd.Env = append(os.Environ(), "BUCKET=b", "PREFIX=", "PROJECT=my-project", "GOOGLE_ACCOUNT="+account)
		out, err := cmd.Output()
		must(t, err)
		b, err := ParseBindings(out)
		must(t, err)
		for _, binding := range b.Bindings {
			if !slices.Equal(binding.Members, []string{"serviceAccount:" + account}) {
				t.Errorf("%s gives %s to %v", policy, binding.Role, binding.Members)
			}
		}
	}
}

func TestS3OneCommand(t *testing.T) {
	t.Parallel()
	g, _ := startS3(t)
	runOneCommand(t, g, "s3", s3Grants(t, oneCommand, keyPrefix))
}

func TestGCSOneCommand(t *testing.T) {
	t.Parallel()
	g, _ := startGCS(t)
	runOneCommand(t, g, "gs", gcsGrants(t, oneCommand, keyPrefix))
}

func runOneCommand(t *testing.T, g *gate, scheme string, grants []Grant) {
	c := &site{t: t, Cluster: cluster.New(t, cluster.InDirectory())}
	node := c.Node("node-1")
	url := scheme + "://" + bucketName + "/" + keyPrefix + "?endpoint=" + g.front(oneCommand, keyPrefix, grants)
	for range 2 {
		node.Start("--bucket", url, "--initial-cluster-state=new")
		c.write(c.AwaitReady(), 2)
		node.Stop()
	}
	if !slices.ContainsFunc(g.of(oneCommand), func(r request) bool { return strings.HasPrefix(r.Key, keyPrefix+"chunks/0") }) {
		t.Error("the node has not used the bucket behind the gate")
	}
	noneDenied(t, g)
}
