package mvcc

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/internal/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

const crashEnv = "NETSY_MVCC_CRASH_DIR"

// TestCrashChild is not a test: it is the process that TestKilledWhileAppending kills.
// It appends batches, telling of each once it is stored, until it dies.
func TestCrashChild(t *testing.T) {
	dir := os.Getenv(crashEnv)
	if dir == "" {
		t.Skip("only run by TestKilledWhileAppending")
	}
	s, err := Open(context.Background(), options(dir))
	if err != nil {
		t.Fatal(err)
	}
	epoch := s.ElectionState().Served + 1
	if _, err := s.Serve(context.Background(), epoch); err != nil {
		t.Fatal(err)
	}
	fmt.Printf("served %d\n", epoch)
	for {
		var batch []record.Record
		for i := range 20 {
			rev := s.Tail().Revision + 1 + record.Revision(i)
			batch = append(batch, record.Record{
				Revision: rev, Epoch: epoch, Key: fmt.Appendf(nil, "k%d", rev%7), Value: []byte(strings.Repeat("v", 500)), Version: 1,
			})
		}
		if err := s.Append(context.Background(), batch); err != nil {
			t.Fatal(err)
		}
		s.SetLogged(s.Tail().Revision, s.Tail())
		fmt.Printf("stored %d\n", s.Tail().Revision)
	}
}

// TestKilledWhileAppending kills a writer at arbitrary moments, again and again on
// the same file: what it reported is there, the history has no hole and ends with a
// whole batch, and neither promise nor start count has gone back.
func TestKilledWhileAppending(t *testing.T) {
	dir := t.TempDir()
	starts := int64(0)
	for round := range 8 {
		served, stored := crash(t, dir, 1+round*3)
		s := openDir(t, dir)
		starts += 2
		if s.StartCount() != starts {
			t.Fatalf("start count %d, want %d", s.StartCount(), starts)
		}
		st := s.ElectionState()
		if st.Served != served || st.Promised != served || st.Tail.Revision < stored || st.Tail.Revision%20 != 0 {
			t.Fatalf("round %d: %+v, but %d was stored in epoch %d", round, st, stored, served)
		}
		want := record.Revision(1)
		err := s.Records(t.Context(), 1, st.Tail.Revision, func(r *record.Record) error {
			if r.Revision != want || len(r.Value) != 500 {
				return fmt.Errorf("revision %d instead of %d, %d bytes", r.Revision, want, len(r.Value))
			}
			want++
			return nil
		})
		if err != nil || want != st.Tail.Revision+1 {
			t.Fatalf("history ends before %d: %v", want, err)
		}
		w, err := s.NewWorking(t.Context())
		if err != nil || w.Revision() != st.Tail.Revision {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// crash runs the child until it has told of so many batches, then kills it, at
// whatever it is doing.
func crash(t *testing.T, dir string, batches int) (served record.Epoch, stored record.Revision) {
	t.Helper()
	seen := 0
	killChild(t, "TestCrashChild", crashEnv, dir, func(line string) bool {
		word, number, _ := strings.Cut(line, " ")
		n, _ := strconv.ParseInt(number, 10, 64)
		switch word {
		case "served":
			served = record.Epoch(n)
		case "stored":
			stored = record.Revision(n)
			seen++
			return seen == batches
		}
		return false
	})
	if served == 0 || stored == 0 {
		t.Fatalf("the child has told of epoch %d and revision %d", served, stored)
	}
	return served, stored
}

// killChild runs a test in a process of its own, with dir in its environment, and kills it once now says so of a
// line that it printed. Nothing else may end it.
func killChild(t *testing.T, test, env, dir string, now func(line string) bool) {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^"+test+"$", "-test.v")
	cmd.Env = append(os.Environ(), env+"="+dir)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	killed := false
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if now(lines.Text()) {
			killed = true
			if err := cmd.Process.Kill(); err != nil {
				t.Fatal(err)
			}
		}
	}
	io.Copy(io.Discard, out)
	err = cmd.Wait()
	if exit := new(exec.ExitError); !errors.As(err, &exit) || exit.Exited() || !killed {
		t.Fatalf("the child ended by itself: %v", err)
	}
}

const limitEnv = "NETSY_MVCC_LIMIT_DIR"

// TestLimitChild is not a test: it is the process in which TestFileLimit's disk is full.
// A file size limit of the kernel makes real writes fail, as real disks do.
func TestLimitChild(t *testing.T) {
	dir := os.Getenv(limitEnv)
	if dir == "" {
		t.Skip("only run by TestFileLimit")
	}
	signal.Ignore(syscall.SIGXFSZ)
	s, err := Open(context.Background(), options(dir))
	if err != nil {
		t.Fatal(err)
	}
	limit := unix.Rlimit{Cur: 300 << 10, Max: 300 << 10}
	if err := unix.Setrlimit(unix.RLIMIT_FSIZE, &limit); err != nil {
		t.Fatal(err)
	}
	for range 1000 {
		if err = s.Append(context.Background(), next(s, 5000)); err != nil {
			break
		}
	}
	fmt.Printf("failed at %d: %v\n", s.Tail().Revision, err)
	fmt.Println("again:", s.Append(context.Background(), next(s, 500000)))
	os.Exit(3)
}

// TestFileLimit: writes that the kernel refuses are errors of the disk; what was
// reported as stored is there after a restart, with at most the batch in doubt beyond.
func TestFileLimit(t *testing.T) {
	dir := t.TempDir()
	cmd := exec.Command(os.Args[0], "-test.run=^TestLimitChild$", "-test.v")
	cmd.Env = append(os.Environ(), limitEnv+"="+dir)
	out, _ := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != 3 || strings.Count(string(out), ErrDisk.Error()) != 2 {
		t.Fatalf("%v\n%s", cmd.ProcessState, out)
	}
	var stored record.Revision
	for line := range strings.Lines(string(out)) {
		fmt.Sscanf(line, "failed at %d:", &stored)
	}
	s := openDir(t, dir)
	got := s.Tail().Revision
	if stored == 0 || got < stored || got > stored+1 {
		t.Fatalf("%d was stored, %d is there\n%s", stored, got, out)
	}
	if got > stored && !strings.Contains(string(out), ErrPoisoned.Error()) {
		t.Fatalf("revision %d came back, but its append was reported as failed for certain\n%s", got, out)
	}
	if _, err := s.NewWorking(t.Context()); err != nil {
		t.Fatal(err)
	}
}

const followCrashEnv = "NETSY_MVCC_FOLLOW_CRASH_DIR"

// TestFollowCrashChild is not a test: it is the process that TestKilledWhileFollowing
// kills. Each round it stores ten records of the term it follows, and then follows the
// next term from the third of them.
func TestFollowCrashChild(t *testing.T) {
	dir := os.Getenv(followCrashEnv)
	if dir == "" {
		t.Skip("only run by TestKilledWhileFollowing")
	}
	ctx := context.Background()
	s, err := Open(ctx, options(dir))
	if err != nil {
		t.Fatal(err)
	}
	for {
		es := s.ElectionState()
		e := es.Promised + 1
		agreed := es.Tail
		if agreed.Revision >= 7 && agreed.Epoch == es.Promised {
			agreed.Revision -= 7
		}
		if err := s.Follow(ctx, e, agreed); err != nil {
			t.Fatal(err)
		}
		if err := s.AppendFollowed(ctx, e, term(e, agreed.Revision+1, agreed.Revision+10)); err != nil {
			t.Fatal(err)
		}
		fmt.Println("followed", e)
	}
}

// TestKilledWhileFollowing kills a follower at arbitrary moments: a copy either has all
// ten of the old term and has not promised the next, or has promised it and the seven
// are gone. Nothing between exists.
func TestKilledWhileFollowing(t *testing.T) {
	dir := t.TempDir()
	for round := range 6 {
		followed, seen := record.Epoch(0), 0
		killChild(t, "TestFollowCrashChild", followCrashEnv, dir, func(line string) bool {
			if n, _ := fmt.Sscanf(line, "followed %d", &followed); n != 1 {
				return false
			}
			seen++
			return seen == 3+round*5
		})
		if followed == 0 {
			t.Fatal("no epoch was followed")
		}
		s := openDir(t, dir)
		es := s.ElectionState()
		all := revisions(t, s)
		own := 0 // records of the newest term that has any
		for _, p := range all {
			if p.Epoch == es.Tail.Epoch {
				own++
			}
		}
		whole := es.Promised == es.Tail.Epoch && own == 10
		between := es.Promised == es.Tail.Epoch+1 && own == 3
		if es.Promised < followed || !whole && !between || all[len(all)-1] != es.Tail {
			t.Fatalf("%d was followed: %+v, %d records of the last term", followed, es, own)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if between { // goes on as if it had been told so: another term from here
			t.Logf("round %d: killed between following and storing", round)
		}
	}
}

const (
	loadCrashEnv   = "NETSY_MVCC_LOAD_CRASH_DIR"
	crashLoadParts = 4
	crashLoadPart  = 700
)

// crashLoad makes the records of the load that ends a generation, its parts in order;
// they all say which generation they are of.
func crashLoad(generation record.Revision) (recs []record.Record) {
	for i := range record.Revision(crashLoadParts * crashLoadPart) {
		recs = append(recs, rec(1, generation*10000+i+1, fmt.Sprintf("key-%05d", i*7919%10000), fmt.Sprint(generation)+strings.Repeat(".", 300)))
	}
	return recs
}

// TestLoadCrashChild is not a test: it is the process that TestKilledWhileLoading
// kills. It loads generation after generation, and promises an epoch at each step.
func TestLoadCrashChild(t *testing.T) {
	dir := os.Getenv(loadCrashEnv)
	if dir == "" {
		t.Skip("only run by TestKilledWhileLoading")
	}
	ctx := context.Background()
	s, err := Open(ctx, options(dir))
	if err != nil {
		t.Fatal(err)
	}
	must := func(err error) {
		if err != nil {
			fmt.Println("failed", err)
			os.Exit(3)
		}
	}
	tell := func(what string, generation record.Revision) {
		st, err := s.Promise(ctx, s.ElectionState().Promised+1)
		must(err)
		fmt.Println("step", what, generation, int64(st.Promised))
	}
	for {
		generation := s.Tail().Revision/10000 + 1
		l, err := s.BeginLoad(ctx)
		must(err)
		tell("begun", generation)
		recs := crashLoad(generation)
		last := recs[len(recs)-1].Pos()
		for len(recs) > 0 {
			must(l.Add(ctx, recs[:crashLoadPart]))
			recs = recs[crashLoadPart:]
			tell("staged", generation)
		}
		tell("committing", generation)
		must(l.Commit(ctx, last, last.Revision-5))
		tell("committed", generation)
	}
}

// TestKilledWhileLoading kills a loading process at every kind of step, and at
// arbitrary moments after: the file holds one generation, whole, no older one than was
// reported, no younger one than was begun; what was promised is; and what was left
// half done disappears.
func TestKilledWhileLoading(t *testing.T) {
	dir := t.TempDir()
	round, each := 0, testutil.Effort(4)
	for _, at := range []string{"begun", "staged", "committing", "committed"} {
		for range each {
			round++
			killLoad(t, dir, at, 2+round%3).check(t, dir)
			empty := t.TempDir() // its first load has no WAL
			killLoad(t, empty, at, 1).check(t, empty)
		}
	}
}

func (k killed) check(t *testing.T, dir string) {
	t.Helper()
	s := openDir(t, dir)
	generation := checkGeneration(t, s)
	if generation < k.committed || generation > k.begun {
		t.Fatalf("generation %d is there, %d was committed and %d begun", generation, k.committed, k.begun)
	}
	if got := s.ElectionState().Promised; got < k.promised {
		t.Fatalf("epoch %d is promised, %d was", got, k.promised)
	}
	for more := true; more; {
		var err error
		if more, err = s.discardStep(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	var tables string
	if err := s.readDB.QueryRow("SELECT group_concat(name, ' ') FROM (SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name)").
		Scan(&tables); err != nil || tables != "key_blocks meta value_blocks" {
		t.Fatalf("tables %s, %v", tables, err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

type killed struct {
	committed, begun record.Revision
	promised         record.Epoch
}

// killLoad kills the child a moment after it has told of a step for the nth time.
func killLoad(t *testing.T, dir, at string, nth int) (k killed) {
	t.Helper()
	seen := 0
	killChild(t, "TestLoadCrashChild", loadCrashEnv, dir, func(line string) bool {
		var (
			what       string
			generation record.Revision
			promised   record.Epoch
		)
		if n, _ := fmt.Sscanf(line, "step %s %d %d", &what, &generation, &promised); n != 3 {
			return false
		}
		k.promised, k.begun = promised, generation
		if what == "committed" {
			k.committed = generation
		} else {
			k.committed = generation - 1
		}
		if what != at {
			return false
		}
		if seen++; seen != nth {
			return false
		}
		time.Sleep(time.Duration(rand.IntN(8000)) * time.Microsecond) // anywhere in the step to come
		return true
	})
	return k
}

// checkGeneration returns the generation that the store holds, after checking that it is whole.
func checkGeneration(t *testing.T, s *Store) record.Revision {
	t.Helper()
	tail := s.Tail().Revision
	if tail == 0 && s.Purged() == 0 && len(revisions(t, s)) == 0 {
		return 0
	}
	generation := tail / 10000
	want := crashLoad(generation)
	i := 0
	err := s.Records(t.Context(), 1, maxRevision, func(r *record.Record) error {
		if i >= len(want) || r.Revision != want[i].Revision || string(r.Key) != string(want[i].Key) || string(r.Value) != string(want[i].Value) {
			return fmt.Errorf("record %d is %v", i, r.Pos())
		}
		i++
		return nil
	})
	if err != nil || i != len(want) || s.Purged() != tail-5 || s.CompactRevision() != tail-4 {
		t.Fatalf("generation %d: %v, %d records, purged %d of %d", generation, err, i, s.Purged(), tail)
	}
	w, err := s.NewWorking(t.Context())
	if err != nil || w.Snapshot().Len() != len(want) {
		t.Fatal(w, err)
	}
	return generation
}
