package soak

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"testing"
)

// samplesFile has one sample on each line, as JSON.
const samplesFile = "samples.jsonl"

// A sample holds the measurements of one moment by name. A measurement that failed is left out.
type sample map[string]float64

func createSamples(t *testing.T, path string) *json.Encoder {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		t.Fatalf("%v: each soak needs a directory of its own, so remove this one or name another with -out", err)
	}
	t.Cleanup(func() { must(t, f.Close()) })
	return json.NewEncoder(f)
}

func readSamples(t *testing.T, path string) (samples []sample) {
	text, err := os.ReadFile(path)
	must(t, err)
	for line := range bytes.Lines(text) {
		var s sample
		must(t, json.Unmarshal(line, &s))
		samples = append(samples, s)
	}
	if len(samples) == 0 {
		t.Fatalf("%s has no samples", path)
	}
	return samples
}

// metric adds up those series of a metric that have all the labels, which are given as name="value".
func metric(page []byte, name string, labels ...string) (sum float64) {
	for line := range strings.Lines(string(page)) {
		rest, ok := strings.CutPrefix(line, name)
		ok = ok && strings.IndexAny(rest, "{ ") == 0
		for _, label := range labels {
			ok = ok && (strings.Contains(rest, "{"+label) || strings.Contains(rest, ","+label))
		}
		if ok {
			value, _ := strconv.ParseFloat(strings.TrimSpace(rest[strings.LastIndex(rest, " ")+1:]), 64)
			sum += value
		}
	}
	return sum
}

// eachFile calls f for the files below dir, with their relative paths. It skips files that vanish meanwhile.
func eachFile(dir string, f func(path string, size float64)) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				f(path, float64(info.Size()))
			}
		}
		return nil
	})
}
