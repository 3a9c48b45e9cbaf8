package main

import (
	"os"
	"regexp"
	"strconv"
	"time"
)

// withGCTrace makes the nodes log a line for each garbage collection, which costs them nothing that can be measured.
func withGCTrace(in newStorage) newStorage { return withEnv(in, "GODEBUG=gctrace=1") }

// gcLine matches such a line, and captures the processor time of the collection's phases, in milliseconds.
// The documentation of package runtime describes the format.
var gcLine = regexp.MustCompile(`(?m)^gc \d+ @.* clock, ([\d.]+)\+([\d.]+)/([\d.]+)/([\d.]+)\+([\d.]+) ms cpu.*\n`)

// gcTime returns the processor time of all garbage collections in the log of a process.
func (p *process) gcTime() (sum time.Duration) {
	log, _ := os.ReadFile(p.log)
	for _, line := range gcLine.FindAllSubmatch(log, -1) {
		for _, phase := range line[1:] {
			ms, _ := strconv.ParseFloat(string(phase), 64)
			sum += time.Duration(ms * float64(time.Millisecond))
		}
	}
	return sum
}
