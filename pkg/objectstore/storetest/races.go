package storetest

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// race runs fn in several goroutines that start together.
func (s *suite) race(fn func(i int)) {
	start := make(chan struct{})
	var wg sync.WaitGroup
	for i := range s.o.Racers {
		wg.Go(func() {
			<-start
			fn(i)
		})
	}
	close(start)
	wg.Wait()
}

// testRaceForSlot checks that exactly one of many writers creates a key, and that its data is stored.
func testRaceForSlot(s *suite) {
	s.raceForSlot(func(key string, body []byte) (objectstore.Version, error) {
		return s.store.Put(s.ctx, key, body, objectstore.IfAbsent())
	})
}

func testRaceStream(s *suite) {
	s.raceForSlot(func(key string, body []byte) (objectstore.Version, error) {
		return s.store.PutStream(s.ctx, key, bytes.NewReader(body), int64(len(body)), objectstore.IfAbsent())
	})
}

func (s *suite) raceForSlot(put func(key string, body []byte) (objectstore.Version, error)) {
	for round := range s.o.Rounds {
		key := fmt.Sprintf("chunks/%019d.netsy", round)
		versions, errs := make([]objectstore.Version, s.o.Racers), make([]error, s.o.Racers)
		s.race(func(i int) {
			versions[i], errs[i] = retried(func() (objectstore.Version, error) { return put(key, []byte(body(round, i))) })
		})
		winner := -1
		for i, err := range errs {
			if err == nil && winner >= 0 {
				s.Fatalf("round %d: %d and %d both won %s", round, winner, i, key)
			}
			if err == nil {
				winner = i
				continue
			}
			s.fails(err, objectstore.ErrPreconditionFailed)
		}
		if winner < 0 {
			s.Fatalf("round %d: no writer won", round)
		}
		s.holds(key, body(round, winner), versions[winner])
	}
}

// body returns data that differs in content and length between racers.
func body(round, i int) string {
	return fmt.Sprintf("round %d racer %d %s", round, i, strings.Repeat("x", 100*i))
}

// retried calls fn until it returns anything other than a retryable error.
func retried(fn func() (objectstore.Version, error)) (objectstore.Version, error) {
	for {
		v, err := fn()
		if !objectstore.Retryable(err) {
			return v, err
		}
	}
}

// testRaceCounter checks that no compare-and-swap increment is lost under contention.
func testRaceCounter(s *suite) {
	each := max(1, s.o.Rounds/5)
	s.put("counter", "0", objectstore.IfAbsent())
	var lost atomic.Int64
	s.race(func(int) {
		for done := 0; done < each; {
			b, info, err := objectstore.ReadAll(s.ctx, s.store, "counter", 100)
			if err != nil {
				s.Error(err)
				return
			}
			n, err := strconv.Atoi(string(b))
			if err != nil {
				s.Error(err)
				return
			}
			_, err = s.store.Put(s.ctx, "counter", strconv.AppendInt(nil, int64(n+1), 10), objectstore.IfMatch(info.Version))
			switch {
			case err == nil:
				done++
			case errors.Is(err, objectstore.ErrPreconditionFailed), objectstore.Retryable(err),
				s.o.UnclearLosers && errors.Is(err, objectstore.ErrUnknownOutcome):
				lost.Add(1)
			default:
				s.Error(err)
				return
			}
		}
	})
	if got, _ := s.get("counter"); got != strconv.Itoa(s.o.Racers*each) {
		s.Fatalf("the counter is %s after %d increments (%d attempts were refused)", got, s.o.Racers*each, lost.Load())
	}
}

// testRaceDelete races deletes (even racers) and overwrites (odd racers) of one version. Exactly one must succeed.
func testRaceDelete(s *suite) {
	if s.o.DeletesAlways {
		s.Skip("this backend deletes whatever the condition says; callers don't rely on it")
	}
	for round := range s.o.Rounds {
		key := fmt.Sprintf("k%d", round)
		v := s.put(key, "contended", objectstore.IfAbsent())
		errs := make([]error, s.o.Racers)
		s.race(func(i int) {
			_, errs[i] = retried(func() (objectstore.Version, error) {
				if i%2 == 0 {
					return "", s.store.Delete(s.ctx, key, objectstore.IfMatch(v))
				}
				return s.store.Put(s.ctx, key, []byte(body(round, i)), objectstore.IfMatch(v))
			})
		})
		winner := -1
		for i, err := range errs {
			switch {
			case err != nil:
				s.fails(err, objectstore.ErrPreconditionFailed)
			case winner < 0:
				winner = i
			case s.o.RacingDeletesWin && winner%2 == 0 && i%2 == 0:
			default:
				s.Fatalf("round %d: %d and %d both had version %s", round, winner, i, v)
			}
		}
		switch {
		case winner < 0:
			s.Fatalf("round %d: no writer won", round)
		case winner%2 == 0:
			s.fails(s.getErr(key), objectstore.ErrNotFound)
		default:
			if got, _ := s.get(key); got != body(round, winner) {
				s.Fatalf("round %d: %d won, but the object is %q", round, winner, got)
			}
		}
	}
}

// testAtomicReads checks that readers running concurrently with a writer see whole objects, and never an older version
// after a newer one.
func testAtomicReads(s *suite) {
	s.put("k", strings.Repeat("0 ", 4096), objectstore.IfAbsent())
	stop := make(chan struct{})
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for last := 0; ; {
				select {
				case <-stop:
					return
				default:
				}
				b, _, err := objectstore.ReadAll(s.ctx, s.store, "k", 1<<20)
				if objectstore.Retryable(err) {
					continue
				}
				if err != nil {
					s.Error(err)
					return
				}
				first, _, _ := strings.Cut(string(b), " ")
				n, _ := strconv.Atoi(first)
				if string(b) != strings.Repeat(first+" ", 4096) || n < last {
					s.Errorf("read %d bytes beginning with %q after %d", len(b), first, last)
					return
				}
				last = n
			}
		})
	}
	for i := range s.o.Rounds {
		s.put("k", strings.Repeat(strconv.Itoa(i+1)+" ", 4096), objectstore.Always())
	}
	close(stop)
	readers.Wait()
}
