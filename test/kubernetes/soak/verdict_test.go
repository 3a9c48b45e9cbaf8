package soak

import (
	"os"
	"path/filepath"
	"testing"
)

// A panel is one chart of the picture. Each of its lines must obey the rule.
type panel struct {
	title string
	unit  float64 // divides the values
	rule  func(trend) bool
	lines []line
}

type line struct {
	label string
	series
}

func panelsOf(samples []sample) []panel {
	of := func(name string) series { return seriesOf(samples, name) }
	nodes := func(name string) []line {
		return []line{{"node that stays", of("survivor." + name)}, {"replaced nodes", of("older." + name)}}
	}
	buckets := func(first, second series) []line { return []line{{"bucket", first}, {"second bucket", second}} }
	const mib = 1 << 20
	return []panel{
		{"Ready pods", 1, trend.holdsUp, []line{{"", of("pods_ready")}}},
		{"Writes a second", 1, trend.holdsUp, []line{{"", of("survivor.revision").rate()}}},
		{"Disk, MiB", mib, trend.levelsOff, nodes("disk")},
		{"Resident memory, MiB", mib, trend.levelsOff, nodes("memory")},
		{"Goroutines", 1, trend.levelsOff, nodes("goroutines")},
		{"Open files", 1, trend.levelsOff, nodes("files")},
		{"Objects but tombstones", 1, trend.levelsOff, buckets(of("bucket.objects"), of("copy.objects"))},
		{"Stored, MiB", mib, trend.levelsOff, buckets(of("bucket.bytes"), of("copy.bytes"))},
		{"Requests a second", 1, trend.levelsOff, buckets(of("bucket.requests").rate(), of("copy.requests").rate())},
	}
}

// shortestSoak, in seconds, lets the buckets fill within the first third.
const shortestSoak = 80 * 60

// tombstonesPerEpoch bounds the only objects that stay for ever. A new Primary leaves one tombstone for the records of
// its predecessor that were not in the bucket yet, and one for its own first record.
const tombstonesPerEpoch = 2

// TestSamples plots and checks the samples of TestSoak. Run alone, it takes those of an earlier or a running soak.
func TestSamples(t *testing.T) {
	dir := outDir(t)
	samples := readSamples(t, filepath.Join(dir, samplesFile))
	total := func(name string) float64 { return seriesOf(samples, name).last() }
	end, panels := total("seconds"), panelsOf(samples)
	must(t, os.WriteFile(filepath.Join(dir, "soak.svg"), draw(panels, seriesOf(samples, "replaced"), end), 0o644))

	t.Logf("%.0f minutes: %.0f writes, %.0f pods scheduled, %.0f machines replaced, %.0f of them the Primary",
		end/60, total("survivor.revision"), total("pods_scheduled"), total("replaced"), total("primaries_replaced"))
	t.Logf("failed: %.0f of %.0f requests to kube-apiserver, %.0f of %.0f rollouts, %.0f transfers; %.0f restarts of controllers",
		total("api.errors"), total("api.requests"), total("failed_rollouts"), total("rollouts"),
		total("failed_transfers"), total("controller_restarts"))
	t.Logf("kube-apiserver's consistency checks: %.0f clean (%.0f of pods), %.0f not completed",
		total("checks.success"), total("checks.pods"), total("checks.error"))
	if n := total("checks.failure"); n > 0 {
		t.Errorf("%.0f checks found a watch cache different from the store", n)
	}
	tombstones, epochs := max(total("bucket.tombstones"), total("copy.tombstones")), total("survivor.epoch")
	t.Logf("%.0f tombstones after %.0f epochs", tombstones, epochs)
	if tombstones > tombstonesPerEpoch*epochs {
		t.Errorf("that is more than %d for each epoch", tombstonesPerEpoch)
	}
	if end < shortestSoak {
		t.Skipf("GROWTH NOT CHECKED: that takes at least %d minutes", shortestSoak/60)
	}

	if checks := seriesOf(samples, "checks.pods").rate().trend(end); !(checks.middle > 0 && checks.last > 0) {
		t.Error("kube-apiserver did not keep comparing its cache of pods with the store")
	}
	if total("primaries_replaced") == 0 {
		t.Error("no Primary was replaced")
	}
	t.Logf("%-39s %12s %12s", "mean", "middle third", "last third")
	for _, p := range panels {
		for _, l := range p.lines {
			got, verdict := l.trend(end), "ok"
			if !p.rule(got) {
				verdict = "NOT LEVEL"
				t.Fail()
			}
			t.Logf("%-22s %-16s %12.1f %12.1f  %s", p.title, l.label, got.middle/p.unit, got.last/p.unit, verdict)
		}
	}
}
