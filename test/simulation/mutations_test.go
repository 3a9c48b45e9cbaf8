package simulation

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var mutations = flag.String("mutations", "", "run the mutations whose names match this regular expression, instead of nothing")

// TestMutations proves that the simulation would notice: each patch in
// testdata/mutations takes one safety rule out of the product, and the worlds that it
// names must find that out. A patch begins with the rule in words and a line
//
//	Run: flags of TestSwarm
//
// It is applied to copies of the files, so the product has no hooks for it. A fault counts
// only if the same world passes without the patch.
func TestMutations(t *testing.T) {
	if *mutations == "" {
		t.Skip("takes minutes; make simulate MUTATIONS=. runs it")
	}
	wanted := regexp.MustCompile(*mutations)
	patches := slices.DeleteFunc(allPatches(t), func(patch string) bool { return !wanted.MatchString(mutationName(patch)) })
	bin := buildMutants(t, patches)
	for _, patch := range patches {
		name := mutationName(patch)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			began, flags := time.Now(), runFlags(t, patch)
			seed, fault := firstFault(t, bin, name, flags...)
			if fault == "" {
				t.Fatal("survived")
			}
			t.Logf("caught in %v, with seed %s: %s", time.Since(began).Round(time.Second), seed, fault)
			if _, fault := firstFault(t, bin, "", append(flags, "-seed", seed, "-seeds", "1")...); fault != "" {
				t.Errorf("seed %s fails without the patch, too: %s", seed, fault)
			}
		})
	}
}

// TestMutationsApply to the product as it is: a change of the code that a patch touches
// changes the patch, too.
func TestMutationsApply(t *testing.T) { mutate(t, allPatches(t)) }

func allPatches(t *testing.T) []string {
	patches, err := filepath.Glob(filepath.Join(moduleRoot(t), "test/simulation/testdata/mutations/*.patch"))
	if err != nil || len(patches) == 0 {
		t.Fatalf("no patches: %v", err)
	}
	return patches
}

func mutationName(patch string) string { return strings.TrimSuffix(filepath.Base(patch), ".patch") }

// runFlags is what a patch says of how to find it out.
func runFlags(t *testing.T, patch string) []string {
	b, err := os.ReadFile(patch)
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(`(?m)^Run: (.*)$`).FindSubmatch(b)
	if m == nil {
		t.Fatalf("%s has no line \"Run: flags\"", patch)
	}
	return strings.Fields(string(m[1]))
}

// faultLine is how simulate reports what the judge found. A panic is found out, too.
var faultLine = regexp.MustCompile(`(?m)fault: .*|^panic: .*|^fatal error: .*`)

// seedLine is what simulate prints before each world.
var seedLine = regexp.MustCompile(`simulation: seed (\d+)`)

// firstFault runs the binary with one mutation, or with none. It returns the first fault that was found
// and the seed of its world, or nothing.
func firstFault(t *testing.T, bin, mutation string, flags ...string) (seed, fault string) {
	ctx, cancel := context.WithTimeout(t.Context(), mutantTimeout)
	defer cancel()
	c := exec.CommandContext(ctx, bin, append([]string{"-test.run", "^TestSwarm$", "-test.timeout", "0", "-disks", diskDir(t)}, flags...)...)
	c.Dir = t.TempDir()
	c.Env = append(os.Environ(), mutantVariable+"="+mutation, "GOMAXPROCS=1", "GOGC=400") // a world rarely has work for two threads
	out, err := c.CombinedOutput()
	if err == nil {
		return "", ""
	}
	var exit *exec.ExitError
	found, seeds := faultLine.Find(out), seedLine.FindAllSubmatch(out, -1)
	if !errors.As(err, &exit) || found == nil || seeds == nil {
		t.Fatalf("neither passed nor failed: %v\n%s", err, out)
	}
	return string(seeds[len(seeds)-1][1]), fmt.Sprintf("%.300s", found)
}

// mutantTimeout is far beyond what any patch asks for.
const mutantTimeout = 30 * time.Minute

func moduleRoot(t *testing.T) string {
	return strings.TrimSpace(command(t, ".", "go", "list", "-m", "-f", "{{.Dir}}", "github.com/netsy-io/netsy"))
}

// command runs a command to its end and returns what it says.
func command(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), mutantTimeout)
	defer cancel()
	c := exec.CommandContext(ctx, name, args...)
	c.Dir = dir
	var out, errs bytes.Buffer
	c.Stdout, c.Stderr = &out, &errs
	if err := c.Run(); err != nil {
		t.Fatalf("%s %s: %v\n%s%s", name, strings.Join(args, " "), err, out.Bytes(), errs.Bytes())
	}
	return out.String()
}
