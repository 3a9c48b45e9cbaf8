package registry

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
)

// releasedStart is checkStart as released versions have it, which know neither gone documents nor
// the rule for a missing one. They run beside this one during an upgrade.
func releasedStart(have *Node, n Node) (write bool, err error) {
	switch {
	case have == nil:
		return true, nil
	case !sameAddresses(have, &n):
		return false, ErrAddressTaken
	case have.Incarnation == n.Incarnation && have.StartCount >= n.StartCount:
		return false, ErrRolledBack
	}
	return true, nil
}

// life is one node with its disk and its document, and whatever may happen to them.
type life struct {
	disk    disk     // as it is now
	image   disk     // an older copy of it
	running bool     // the process that started last
	process int      // its number
	started [4]int64 // the highest start of each incarnation
	doc     doc
	deleted int // how often, so far
}

type disk struct {
	incarnation int
	starts      int64
}

type doc struct {
	there, gone bool
	by          disk // as registered
	process     int
	earlier     [4]int64 // starts of other incarnations; 0: not known
}

func (d disk) node(process int) Node {
	return Node{NodeID: "n1", Incarnation: "i" + strconv.Itoa(d.incarnation), StartCount: d.starts, StartID: strconv.Itoa(process), ClientURLs: []string{"c"}, PeerURLs: []string{"p"}}
}

func (l *life) registered() *Node {
	if !l.doc.there {
		return nil
	}
	n := l.doc.by.node(l.doc.process)
	n.Gone = l.doc.gone
	for i, starts := range l.doc.earlier {
		if starts > 0 {
			n.earlier = append(n.earlier, start{disk{incarnation: i}.node(0).Incarnation, starts})
		}
	}
	return &n
}

// register makes the document that of the running process. A released version leaves what it doesn't
// know of other incarnations as it is.
func (l *life) register(released bool) {
	now := doc{there: true, by: l.disk, process: l.process}
	if have := l.registered(); have != nil && released {
		now.earlier = l.doc.earlier
	} else if have != nil {
		n := l.disk.node(l.process)
		n.succeed(have)
		for i := range now.earlier {
			if of := (disk{incarnation: i}).node(0).Incarnation; of != n.Incarnation {
				now.earlier[i] = n.lastStart(of)
			}
		}
	}
	l.doc = now
}

// start opens the disk and registers. forgot reports whether the node goes on as an incarnation
// that was started from a newer state of the disk: what it promised then is forgotten.
func (l life) start(released bool) (next life, forgot bool) {
	judge := checkStart
	if released {
		judge = releasedStart
	}
	l.process++
	l.disk.starts++
	if _, err := judge(l.registered(), l.disk.node(l.process)); errors.Is(err, ErrRolledBack) {
		l.disk = disk{incarnation: slices.Index(l.started[:], 0), starts: 1}
	}
	highest := &l.started[l.disk.incarnation]
	forgot = *highest >= l.disk.starts
	*highest = max(*highest, l.disk.starts)
	l.running = true
	l.register(released)
	return l, forgot
}

// keep is what the running process does now and then.
func (l life) keep() life {
	if write, _ := checkRunning(l.registered(), l.disk.node(l.process)); write {
		l.register(false)
	}
	return l
}

// TestStartsNeverForget goes through everything that can happen to a node: starts, disks rolled
// back or copied, deregistration and deletion by electors of this and of released versions,
// deletions that land late. No start goes on as an incarnation whose promises it may have forgotten.
func TestStartsNeverForget(t *testing.T) {
	first, _ := life{}.start(false)
	seen, queue := map[life]bool{first: true}, []life{first}
	for len(queue) > 0 {
		l := queue[0]
		queue = queue[1:]
		next := func(change func(n *life)) {
			n := l
			change(&n)
			if !seen[n] {
				seen[n] = true
				queue = append(queue, n)
			}
		}
		if l.process < 5 && l.started[2] == 0 {
			if n, forgot := l.start(false); forgot {
				t.Fatalf("%+v starts and becomes %+v", l, n)
			} else {
				next(func(to *life) { *to = n })
			}
			if n, forgot := l.start(true); !forgot { // where it forgets, that is the released version's fault
				next(func(to *life) { *to = n })
			}
		}
		if l.running {
			next(func(n *life) { *n = l.keep() })
		}
		next(func(n *life) { n.image = l.disk })
		if l.image.starts > 0 {
			next(func(n *life) { n.disk, n.running = l.image, false })
		}
		if l.doc.there {
			next(func(n *life) { n.doc.gone = true })
			if l.deleted < 2 {
				next(func(n *life) { n.doc, n.deleted = doc{}, l.deleted+1 })
			}
		}
	}
	if t.Logf("%d situations", len(seen)); len(seen) < 1000 {
		t.Error("hardly any")
	}
}

// Every document that may be there, for a process on the third start of incarnation i1: one of that
// incarnation or of another, which knows of a start of i1 (0: of none).
func TestRegistrationRules(t *testing.T) {
	self, fresh := disk{1, 3}.node(7), disk{3, 1}.node(7)
	for known := range int64(6) {
		for _, by := range []string{"this process", "another process", "another incarnation"} {
			for _, gone := range []bool{false, true} {
				for _, moved := range []bool{false, true} {
					have := disk{1, known}.node(8)
					switch {
					case by == "this process":
						have.StartID = self.StartID
					case by == "another incarnation":
						have = disk{2, 9}.node(8)
						have.earlier = []start{{"i0", 9}, {"i1", known}}
					}
					if by == "this process" && known != 3 || by == "another process" && known == 0 {
						continue
					}
					if have.Gone = gone; moved {
						have.PeerURLs = []string{"elsewhere"}
					}
					what := fmt.Sprintf("%s (gone %v, moved %v), start %d known", by, gone, moved, known)

					var want error
					switch {
					case moved && !gone:
						want = ErrAddressTaken
					case by != "this process" && (known == 0 || known >= 3):
						want = ErrRolledBack
					}
					if write, err := checkStart(&have, self); !errors.Is(err, want) || write != (want == nil && (gone || by != "this process")) {
						t.Errorf("a start finds %s: %v, %v", what, write, err)
					}
					if write, err := checkStart(&have, fresh); write != (!moved || gone) || write != (err == nil) {
						t.Errorf("the first start of a disk finds %s: %v, %v", what, write, err)
					}

					isCopy := known > 3 || known == 3 && by == "another process"
					write, err := checkRunning(&have, self)
					var d *DisplacedError
					displaced := errors.As(err, &d)
					if displaced != (isCopy || by != "this process" && !gone) || displaced && d.Copy != isCopy || write != (gone && !displaced) {
						t.Errorf("a running process finds %s: %v, %v", what, write, err)
					}
				}
			}
		}
	}
	for starts := int64(1); starts <= 3; starts++ {
		n := disk{1, starts}.node(7)
		if write, err := checkStart(nil, n); write != (starts == 1) || errors.Is(err, ErrRolledBack) != (starts > 1) {
			t.Errorf("start %d without a document: %v, %v", starts, write, err)
		}
		if write, err := checkRunning(nil, n); !write || err != nil {
			t.Errorf("running without a document: %v, %v", write, err)
		}
	}
}
