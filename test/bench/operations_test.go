package main

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestEveryMethodHasAnOperation(t *testing.T) {
	methods := mapped(slices.Collect(maps.Keys(gatewayPaths())), path.Base)
	timed, names := map[string]bool{}, map[string]bool{}
	for _, op := range slices.Concat(onData, coordinationOperations, authOperations) {
		if names[op.name] {
			t.Errorf("two operations are named %q", op.name)
		}
		names[op.name], timed[op.method()] = true, true
		if op.method() != viaCommand && !slices.Contains(methods, op.method()) {
			t.Errorf("%q doesn't begin with a method of etcd's API", op.name)
		}
	}
	for _, method := range methods {
		if hasReason := untimedMethods[method] != ""; timed[method] == hasReason {
			t.Errorf("%s needs either an operation or a reason in untimedMethods", method)
		}
	}
	for method := range untimedMethods {
		if !slices.Contains(methods, method) {
			t.Errorf("untimedMethods has %s, and etcd's API doesn't", method)
		}
	}
}

func TestOperationsAreListedWorstFirst(t *testing.T) {
	row := func(name string, small, large, etcd time.Duration) *operationResult {
		return &operationResult{Name: name, Via: viaGRPC, Sizes: []sizeResult{
			{1, operationCost{CPU: small * time.Millisecond}, operationCost{CPU: etcd * time.Millisecond / tenfold}},
			{10, operationCost{large * time.Millisecond, 30 << 20, 2 << 20}, operationCost{CPU: etcd * time.Millisecond}},
		}}
	}
	var out strings.Builder
	printOperations(options{out: &out, operationSize: 1, seed: 7}, []*operationResult{
		{Name: "interrupted"}, row("fine", 1, 10, 10), row("slow", 3, 30, 10), row("quadratic", 1, 100, 100), {Name: "wrong", Failure: "FAILED"},
	})
	rest := out.String()
	for _, want := range []string{"-seed 7", "| wrong |", "| quadratic |", "| 10 | 30 | 10 | 3.0 | 10 | 10 | 30 (+2) |", "| fine |", "| interrupted |"} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or out of order in%s", want, &out)
		}
	}
}

func TestOperationsBoundTheirData(t *testing.T) {
	for _, s := range settings {
		if bytes := tenfold * s.smallSize(1e9, 1) * (s.bytes + keyOverhead); bytes > dataBound {
			t.Errorf("%s values take %d bytes, want at most %d", s.values, bytes, dataBound)
		}
	}
}

func TestOperations(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts servers")
	}
	o, err := parse([]string{"-run", "operations", "-quick", "-size", "20", "-rounds", "1", "-dir", t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	o.out = &out
	if err := run(t.Context(), o); err != nil {
		t.Error(err)
	}
	for _, want := range []string{"| HashKV | gRPC | ordinary |", "| Campaign | JSON | any |", "| netsyctl du | ordinary |"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q isn't in%s", want, &out)
		}
	}
}
