package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"
)

// podsPerTemplate is the average size of a Deployment in Kubernetes' scalability test.
const podsPerTemplate = 10

// A podMaker derives pods from one encoded pod. It overwrites fields without changing their
// lengths, which is much cheaper than encoding.
type podMaker struct {
	stored []byte
	fields []podField
	times  []int // offsets of seconds, as varints
}

// podField is a string that differs between pods.
type podField struct {
	variation
	text    []byte
	offsets []int
}

// A variation finds fields by the first group of its pattern, in a pod's YAML or protobuf.
type variation struct {
	pattern  string
	alphabet string
	sharedBy int // pods
}

const hexDigits, nameLetters = "0123456789abcdef", "bcdfghjklmnpqrstvwxz2456789"

var variations = []variation{
	{`\n  uid: (\S+)`, hexDigits, 1},
	{`\n  name: \S+-(\w{5})\n`, nameLetters, 1},
	{`kube-api-access-(\w{5})`, nameLetters, 1},
	{`containerd://(\w{64})`, hexDigits, 1},
	{`(?:pod|host)IP: \d+(\S+)`, "123456789", 1},
	{`nodeName: \w+(\S+)`, hexDigits, 1},
	{`\n    uid: (\S+)`, hexDigits, podsPerTemplate},
	{`pod-template-hash: (\w+)`, nameLetters, podsPerTemplate},
	{`\n    (?:name|svc|app.kubernetes.io/name): (\w+-\w+)`, nameLetters, podsPerTemplate},
	{`sha256:(\w{64})`, hexDigits, podsPerTemplate},
	{`\?id=(\w{32})`, hexDigits, podsPerTemplate},
	{`\n  namespace: \w+(\S+)`, nameLetters, podsPerNamespace},
}

// podMaker reads the pod of kube-apiserver's own benchmarks, and enlarges it to at least size bytes.
func (b *builds) podMaker(ctx context.Context, size int) (*podMaker, error) {
	encoder, err := b.tool("exemplar")
	if err != nil {
		return nil, err
	}
	var module struct{ Dir string }
	found := output(ctx, "../kubernetes", "go", "mod", "download", "-json", "k8s.io/apiserver")
	if err := json.Unmarshal([]byte(found), &module); err != nil {
		return nil, fmt.Errorf("go mod download k8s.io/apiserver failed in ../kubernetes: %w", err)
	}
	yaml, err := os.ReadFile(filepath.Join(module.Dir, "pkg/storage/testing/testdata/exemplar_pod.yaml"))
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, encoder, strconv.Itoa(size))
	cmd.Stdin, cmd.Stderr = bytes.NewReader(yaml), progress
	stored, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("encoding the pod: %w", err)
	}
	return newPodMaker(yaml, stored), nil
}

func newPodMaker(yaml, stored []byte) *podMaker {
	m, seen := &podMaker{stored: stored}, map[string]bool{}
	find := func(pattern string) (texts []string) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(yaml)+string(stored), -1) {
			if text := match[1]; !seen[text] {
				seen[text], texts = true, append(texts, text)
			}
		}
		return texts
	}
	for _, v := range variations {
		for _, text := range find(v.pattern) {
			m.fields = append(m.fields, podField{v, []byte(text), offsetsOf(stored, []byte(text))})
		}
	}
	for _, text := range find(`"(\S+Z)"\n`) {
		if at, err := time.Parse(time.RFC3339, text); err == nil {
			m.times = append(m.times, offsetsOf(stored, binary.AppendUvarint(nil, uint64(at.Unix())))...)
		}
	}
	return m
}

func offsetsOf(b, part []byte) (offsets []int) {
	for from := 0; ; {
		i := bytes.Index(b[from:], part)
		if i < 0 {
			return offsets
		}
		offsets, from = append(offsets, from+i), from+i+len(part)
	}
}

// fill overwrites dst with the beginning of the i-th pod. Its versions differ in their times.
func (m *podMaker) fill(dst []byte, i int, version int64) {
	copy(dst, m.stored)
	var rng rand.PCG
	text := make([]byte, 0, 64)
	for n, f := range m.fields {
		if len(f.offsets) == 0 || f.offsets[0] >= len(dst) {
			continue
		}
		rng.Seed(uint64(i/f.sharedBy), uint64(n))
		text = append(text[:0], f.text...)
		for j, c := range text {
			if c != '-' && c != '.' {
				text[j] = f.alphabet[uint32(rng.Uint64())%uint32(len(f.alphabet))]
			}
		}
		for _, at := range f.offsets {
			copy(dst[min(at, len(dst)):], text)
		}
	}
	const month = 30 * 24 * 3600
	for _, at := range m.times {
		seconds, _ := binary.Uvarint(m.stored[at:])
		seconds += (uint64(scatter(i)) + uint64(version)) % month
		copy(dst[min(at, len(dst)):], binary.AppendUvarint(text[:0], seconds))
	}
}
