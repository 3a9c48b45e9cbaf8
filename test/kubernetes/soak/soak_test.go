package soak

import (
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/proc"
)

var (
	out          = flag.String("out", "", "the `directory` for samples, picture, logs and buckets; without it there is no soak")
	duration     = flag.Duration("duration", 2*time.Hour, "how long the soak lasts")
	nodes        = flag.Int("nodes", 50, "how many Kubernetes nodes kwok simulates")
	pods         = flag.Int("pods", 5000, "how many pods run on them, in Deployments of 20")
	rolloutEvery = flag.Duration("rollout-every", 30*time.Second, "how often a Deployment is rolled out")
	replaceEvery = flag.Duration("replace-every", 3*time.Minute, "how often one of Netsy's machines is replaced")
)

const sampleEvery = 15 * time.Second

// TestSoak runs the soak and writes the samples, which TestSamples checks. It continues after failures where possible,
// so that a long run isn't wasted.
func TestSoak(t *testing.T) {
	dir := outDir(t)
	must(t, os.MkdirAll(dir, 0o755))
	t.Setenv("NETSY_TEST_KEEP", dir)
	samples := createSamples(t, filepath.Join(dir, samplesFile))

	netsy := startFleet(t)
	kube := startControlPlane(t, netsy.Cluster)
	load := startWorkload(t, kube.client, *nodes, *pods)

	began := time.Now()
	t.Logf("the soak lasts until %s", began.Add(*duration).Format(time.TimeOnly))
	running, cancel := proc.WithTimeout(t.Context(), *duration)
	defer cancel()
	measure, rollOut, step := time.Tick(sampleEvery), time.Tick(*rolloutEvery), time.Tick(*replaceEvery/2)
	for running.Err() == nil {
		select {
		case <-measure:
			netsy.revive()
			kube.revive()
			s := sample{"seconds": time.Since(began).Round(time.Millisecond).Seconds()}
			netsy.measure(s)
			kube.measure(s)
			load.measure(s)
			must(t, samples.Encode(s))
		case <-rollOut:
			load.rollOutNext()
		case <-step:
			netsy.step()
		case <-running.Done():
		}
	}

	eventually(t, "all nodes vote", netsy.allVote)
	kube.restartKwok()
	eventually(t, "every rollout is complete", func() error {
		kube.revive()
		return load.complete()
	})
	kube.stop()
	netsy.checkCopy()
}

func outDir(t *testing.T) string {
	if *out == "" {
		t.Skip("make soak runs this")
	}
	dir, err := filepath.Abs(*out)
	must(t, err)
	return dir
}

// eventually reports whether cond returns nil within five minutes. If not, the test fails but continues.
func eventually(t *testing.T, what string, cond func() error) bool {
	t.Helper()
	ctx, cancel := proc.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	for err := cond(); err != nil; err = cond() {
		if ctx.Err() != nil {
			t.Errorf("waiting until %s: %v", what, err)
			return false
		}
		proc.Rest(ctx, 3*time.Second)
	}
	return true
}

// note logs an event with its time, by which it can be found in the programs' logs.
func note(t *testing.T, format string, args ...any) {
	t.Helper()
	t.Logf(time.Now().Format(time.TimeOnly)+" "+format, args...)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
