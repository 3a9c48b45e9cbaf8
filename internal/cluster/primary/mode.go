package primary

// mode determines how writes commit. They commit in the object log at first, and after `cluster.json` was changed to say
// so, by the acknowledgements of voters:
//
//	                   quorumRecorded
//	byLog --> recording ------------> byVoters
//	  ^  swap  |    ^                  |    ^
//	  +--------+    | swap    fellBack |    | stayed
//	   swapEnded    |                  v    |
//	                +----------------- falling
type mode int

const (
	byLog     mode = iota // a write is committed once it is in the object log
	recording             // like byLog, with a swap of cluster.json in flight
	byVoters              // a write is committed once enough voters have it; the object log gets it later
	falling               // like byVoters, but every batch is uploaded immediately, to prepare for a swap
)

// counts reports whether voters' acks commit writes.
func (m mode) counts() bool { return m == byVoters || m == falling }

// flushesImmediately reports whether everything goes to the object log at once.
func (m mode) flushesImmediately() bool { return m != byVoters }

// event is an input to the mode state machine.
type event int

const (
	swap           event = iota // a change of cluster.json is about to be sent
	quorumRecorded              // the swap succeeded, and recorded mode quorum
	swapEnded                   // the swap recorded another mode, or its outcome is unknown
	fellBack                    // the voters can no longer commit, or must change
	stayed                      // the fallback was cancelled before its swap was sent
)

// after returns the mode that follows e. Events that don't apply to m are ignored.
func (m mode) after(e event) mode {
	switch {
	case e == swap && (m == byLog || m == falling):
		return recording
	case e == quorumRecorded && m == recording:
		return byVoters
	case e == swapEnded && m == recording:
		return byLog
	case e == fellBack && m == byVoters:
		return falling
	case e == stayed && m == falling:
		return byVoters
	}
	return m
}
