package backupcmd

import (
	"bufio"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/ctl/command"
)

// operatorsWord collects the members of etcd that the operator declares stopped.
type operatorsWord struct {
	stopped  []string
	progress *command.Progress
	input    *bufio.Reader // nil if nobody can be asked
	answer   chan string   // not nil while a question is open; closed at the end of the input
}

func newOperatorsWord(c *command.Call, input *bufio.Reader) *operatorsWord {
	if c.Bool("yes") {
		input = nil
	}
	return &operatorsWord{stopped: c.StringSlice("assume-stopped"), progress: c.Progress, input: input}
}

// covers reports whether all the members are declared stopped. If not, it asks without waiting,
// because a member may yet prove to have stopped.
func (w *operatorsWord) covers(members []string) bool {
	select {
	case name, ok := <-w.answer:
		w.stopped = append(w.stopped, name)
		w.answer = nil
		if !ok {
			w.input = nil
		}
	default:
	}
	open := slices.IndexFunc(members, func(name string) bool { return !slices.Contains(w.stopped, name) })
	if open >= 0 && w.input != nil && w.answer == nil {
		w.progress.Step("%s doesn't answer, and may still serve clients. Once it is stopped, type its name:", text.Printable(members[open]))
		w.answer = make(chan string, 1)
		go readLine(w.input, w.answer) // nobody waits for it, because a read of stdin can't be cancelled
	}
	return open < 0
}

func readLine(r *bufio.Reader, to chan<- string) {
	defer close(to)
	if line, _ := r.ReadString('\n'); line != "" {
		to <- strings.TrimSpace(line)
	}
}
