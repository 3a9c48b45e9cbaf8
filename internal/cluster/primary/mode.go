package primary

// mode is how writes commit. They commit in the object log at first, and after `cluster.json` was changed to say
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
	recording             // the same, and a change of cluster.json is under way
	byVoters              // a write is committed once enough voters have it; the object log gets it later
	falling               // the same, but everything goes to the object log at once, so that a swap can follow
)

// counts reports whether acknowledgements of voters commit.
func (m mode) counts() bool { return m == byVoters || m == falling }

// flushesImmediately reports whether everything goes to the object log at once.
func (m mode) flushesImmediately() bool { return m != byVoters }

// event is what may change the mode.
type event int

const (
	swap           event = iota // a change of cluster.json is about to be sent
	quorumRecorded              // it is there, and says that voters commit
	swapEnded                   // it says otherwise, or its outcome is not known
	fellBack                    // voters can't go on committing, or are to change
	stayed                      // the reason for that is gone, before cluster.json was changed
)

// after returns the mode that follows; an event that means nothing in m changes nothing.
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
