package primary

import "testing"

// The test covers every event in every mode, and the invariants that keep acknowledged writes safe.
func TestModeExhaustively(t *testing.T) {
	want := map[mode][5]mode{ // by event
		byLog:     {swap: recording, quorumRecorded: byLog, swapEnded: byLog, fellBack: byLog, stayed: byLog},
		recording: {swap: recording, quorumRecorded: byVoters, swapEnded: byLog, fellBack: recording, stayed: recording},
		byVoters:  {swap: byVoters, quorumRecorded: byVoters, swapEnded: byVoters, fellBack: falling, stayed: byVoters},
		falling:   {swap: recording, quorumRecorded: falling, swapEnded: falling, fellBack: falling, stayed: byVoters},
	}
	for m, next := range want {
		for e := range stayed + 1 {
			got := m.after(e)
			if got != next[e] {
				t.Errorf("mode %d, event %d: %d, expected %d", m, e, got, next[e])
			}
			if !m.counts() && got.counts() && e != quorumRecorded {
				t.Errorf("mode %d, event %d: voters commit, and cluster.json isn't known to say so", m, e)
			}
			if m.counts() && !got.counts() && (m != falling || e != swap) {
				t.Errorf("mode %d, event %d: voters' writes may not be in the object log", m, e)
			}
		}
	}
}
