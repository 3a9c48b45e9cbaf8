package main

import (
	"strings"
	"testing"
	"time"
)

func TestSteadyTables(t *testing.T) {
	store := func(name string, rate float64, compactions ...cost) *steadyStore {
		s, updates := &steadyStore{Name: name, Nodes: 3}, sample{Ops: 1000, Rate: rate}
		for _, c := range compactions {
			s.Cycles = append(s.Cycles, cycle{Updates: updates, Mixed: updates, Compaction: c})
		}
		return s
	}
	free, dear := cost{}, cost{Took: time.Second, CPU: 90 * time.Millisecond, Written: 6e6}
	var out strings.Builder
	printSteady(options{out: &out, keys: 1, size: 1}, []*steadyStore{
		store("netsy", 4000, free, free, dear), store(smallCacheName, 1000, free, free, free),
		store(etcdName, 1000, dear, dear, dear), store(t4Name, 0),
	})
	for _, want := range []string{
		"| t4 | netsy × etcd | small-cache × etcd | netsy × t4 |",
		"| updates, including their compaction | 1,714 | 1,000 | 500 | **FAILED** | 3.43 (3.43 to 3.43) | 2.00 (2.00 to 2.00) | - |",
		"| compaction: µs for a record | 30 | 0.0 | 90 | **FAILED** |",
		"| compaction: KB written for a record | 2.0 | 0.0 | 6.0 | **FAILED** |",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %s in%s", want, &out)
		}
	}
}
