package disklog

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

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

const crashEnv = "NETSY_MVCC_CRASH_DIR"

// TestCrashChild is the child process of TestKilledWhileAppending. It appends batches until it is killed, and prints a
// line after storing each.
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

// TestKilledWhileAppending repeatedly kills a writer of the same file at arbitrary moments. Every reported batch must
// survive, the history must be contiguous and end with a whole batch, and neither the promise nor the start count may
// decrease.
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
		testutil.Equal(t, "the keys", len(lastState(t, s).keys), 7)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// crash runs the child until it has reported the given number of batches, and then kills it.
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

// killChild runs a test in a child process, with dir in its environment, and kills it once now returns true for a line
// of its output. The child must not exit for any other reason.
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

// TestLimitChild is the child process of TestFileLimit. It uses the kernel's file size limit to make writes fail as
// they would on a full disk.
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

// Writes that the kernel refuses are reported as disk errors. After a restart the store has every acknowledged batch,
// plus at most the one whose outcome was unknown.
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
	if _, err := stateAt(s, got); err != nil {
		t.Fatal(err)
	}
}

const followCrashEnv = "NETSY_MVCC_FOLLOW_CRASH_DIR"

// TestFollowCrashChild is the child process of TestKilledWhileFollowing. In each round it stores ten records of the
// current term, and then follows the next term from the third record.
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

// TestKilledWhileFollowing kills a follower at arbitrary moments to show that Follow is atomic. The store either has
// all ten records of the old term and no new promise, or has the new promise and only the first three.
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
		own := 0 // number of records in the newest non-empty term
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
		if between { // begin another term here, so that the child can continue
			t.Logf("round %d: killed between following and storing", round)
		}
	}
}

const (
	loadCrashEnv   = "NETSY_MVCC_LOAD_CRASH_DIR"
	crashLoadParts = 4
	crashLoadPart  = 700
)

// crashLoad returns the records of one generation's load, in order. Each value identifies the generation.
func crashLoad(generation record.Revision) (recs []record.Record) {
	for i := range record.Revision(crashLoadParts * crashLoadPart) {
		recs = append(recs, rec(1, generation*10000+i+1, fmt.Sprintf("key-%05d", i*7919%10000), fmt.Sprint(generation)+strings.Repeat(".", 300)))
	}
	return recs
}

// TestLoadCrashChild is the child process of TestKilledWhileLoading. It loads one generation after another, and
// promises an epoch at each step.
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
		must(l.Commit(ctx, last, last.Revision-5, isState(last.Revision-5)))
		tell("committed", generation)
	}
}

// TestKilledWhileLoading kills a process at random moments in every step of a load. The file must then hold one
// complete generation, between the last one reported and the last one begun. Promises must survive, and the leftovers
// of the unfinished load must be removed.
func TestKilledWhileLoading(t *testing.T) {
	testutil.RealTime(t)
	dir := t.TempDir()
	round, each := 0, testutil.Effort(4)
	for _, at := range []string{"begun", "staged", "committing", "committed"} {
		for range each {
			round++
			killLoad(t, dir, at, 2+round%3).check(t, dir)
			empty := t.TempDir() // an empty store loads without the WAL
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
		if more, err = s.purger.discardStep(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	var tables string
	if err := s.db.readDB.QueryRow("SELECT group_concat(name, ' ') FROM (SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name)").
		Scan(&tables); err != nil || tables != "journal key_blocks meta value_blocks" {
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

// killLoad kills the child shortly after it reports a step for the nth time.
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
		time.Sleep(time.Duration(rand.IntN(8000)) * time.Microsecond) // kill at a random point of the next step
		return true
	})
	return k
}

// checkGeneration returns the generation that the store holds, after checking that it is complete.
func checkGeneration(t *testing.T, s *Log) record.Revision {
	t.Helper()
	tail := s.Tail().Revision
	if tail == 0 && s.Purged() == 0 && len(revisions(t, s)) == 0 {
		return 0
	}
	generation := tail / 10000
	want := crashLoad(generation)
	i := 0
	err := s.Records(t.Context(), 1, kvbase.MaxRevision, func(r *record.Record) error {
		if i >= len(want) || r.Revision != want[i].Revision || string(r.Key) != string(want[i].Key) || string(r.Value) != string(want[i].Value) {
			return fmt.Errorf("record %d is %v", i, r.Pos())
		}
		i++
		return nil
	})
	if err != nil || i != len(want) || s.Purged() != tail-5 || s.CompactRevision() != tail-4 {
		t.Fatalf("generation %d: %v, %d records, purged %d of %d", generation, err, i, s.Purged(), tail)
	}
	testutil.Equal(t, "the keys", len(lastState(t, s).keys), len(want))
	return generation
}
