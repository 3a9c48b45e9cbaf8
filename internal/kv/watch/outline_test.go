package watch

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

func TestResumedWatchesShareTheirRead(t *testing.T) {
	inBubble(t, Options{RingEvents: 1, ChunkRevisions: 100}, func(r *rig) {
		for r.store.rev < 299 { // the last revision of the 30th block
			if r.store.rev == 154 {
				r.write("quiet-7", "1")
			}
			r.write("busy", "1")
		}
		r.write("busy", "2")
		for i := range 50 {
			s := r.stream()
			r.create(s, on(fmt.Sprint("quiet-", i), "", 2))
			want := []string{"0@300 created"}
			if i == 7 {
				want = append(want, "0@155 PUT quiet-7=1@155")
			}
			r.expect(s, want...)
		}
		synctest.Wait()
		if r.store.outlined != 30 || len(r.store.calls) > 51 {
			t.Errorf("read %d outlines and made %d reads of events, want 30 and at most 51",
				r.store.outlined, len(r.store.calls))
		}
	})
}

func TestOutlinesAreBounded(t *testing.T) {
	inBubble(t, Options{RingEvents: 1, ChunkRevisions: 1}, func(r *rig) {
		long := strings.Repeat("k", maxOutlineBytes/3)
		r.write("a", "1", long+"1", "1", long+"2", "1", long+"3", "1") // too much for an outline
		for i := range 4 * allOutlineBytes / maxOutlineBytes {
			r.write(fmt.Sprint(long, i), "1")
		}
		s := r.stream()
		r.create(s, on("a", "", 2))
		r.expect(s, "0@66 created", "0@2 PUT a=1@2")
		synctest.Wait()
		if got := r.hub.past.bytes; got > allOutlineBytes || got < allOutlineBytes/2 {
			t.Errorf("the outlines take %d bytes, want a little under %d", got, allOutlineBytes)
		}
	})
}
