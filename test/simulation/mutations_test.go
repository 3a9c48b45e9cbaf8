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

// TestMutations checks that the simulation detects bugs. Each patch in testdata/mutations removes one safety rule from
// the product, and the worlds that it selects must then fail. A patch starts with a description of the rule and the
// line
//
//	Run: flags of TestSwarm
//
// Patches are applied to copies of the files, so the product needs no hooks. A failure counts only if the same world
// passes without the patch.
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
			// A named test is repeated unchanged, because in a matrix another -seed selects other cells.
			if !slices.Contains(flags, "-test.run") {
				flags = append(flags, "-seed", seed, "-seeds", "1")
			}
			if _, fault := firstFault(t, bin, "", flags...); fault != "" {
				t.Errorf("%q fails without the patch, too: %s", flags, fault)
			}
		})
	}
}

// TestMutationsApply checks that every patch still applies. Update a patch whenever you change the code that it
// touches.
func TestMutationsApply(t *testing.T) { mutate(t, allPatches(t)) }

func allPatches(t *testing.T) []string {
	patches, err := filepath.Glob(filepath.Join(moduleRoot(t), "test/simulation/testdata/mutations/*.patch"))
	if err != nil || len(patches) == 0 {
		t.Fatalf("no patches: %v", err)
	}
	return patches
}

func mutationName(patch string) string { return strings.TrimSuffix(filepath.Base(patch), ".patch") }

// runFlags returns the flags on a patch's Run line.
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

// faultLine matches a violation reported by simulate, or a panic.
var faultLine = regexp.MustCompile(`(?m)fault: .*|^panic: .*|^fatal error: .*`)

// seedLine matches the line that simulate prints before each world.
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
		if !seedLine.Match(out) {
			t.Fatalf("%q selects no world: update the patch's Run line", flags)
		}
		return "", ""
	}
	var exit *exec.ExitError
	found, seeds := faultLine.Find(out), seedLine.FindAllSubmatch(out, -1)
	if !errors.As(err, &exit) || found == nil || seeds == nil {
		t.Fatalf("neither passed nor failed: %v\n%s", err, out)
	}
	return string(seeds[len(seeds)-1][1]), fmt.Sprintf("%.300s", found)
}

// mutantTimeout is far longer than any mutant needs.
const mutantTimeout = 30 * time.Minute

func moduleRoot(t *testing.T) string {
	return strings.TrimSpace(command(t, ".", "go", "list", "-m", "-f", "{{.Dir}}", "github.com/netsy-io/netsy"))
}

// command runs a command and returns its output.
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
