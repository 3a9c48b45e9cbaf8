package node

import "testing"

// A node may sleep only if it has none of the duties.
func TestNeeded(t *testing.T) {
	for say, change := range map[string]func(*duties){
		"":                                    func(*duties) {},
		"the cluster has other nodes":         func(d *duties) { d.others = true },
		"the local copy is loaded":            func(d *duties) { d.ready = Readiness{Code: CodeLoading, Reason: "the local copy is loaded"} },
		"it isn't the Primary yet":            func(d *duties) { d.primary = false },
		"not everything is in the bucket yet": func(d *duties) { d.unflushed = 1 },
		"there are leases that haven't ended": func(d *duties) { d.leases = true },
	} {
		d := duties{ready: Readiness{Code: CodeOK}, primary: true}
		change(&d)
		if got := keepAwakeReason(d); got != say {
			t.Errorf("%+v: %q, want %q", d, got, say)
		}
	}
}
