package file

import (
	"os"
	"sync"
)

// spares holds one temporary file, created in advance while the previous write waits for the disk. Creating a file can
// take longer than writing it, because ext4 without a journal searches for an inode that wasn't freed in the last few
// minutes. The spare is locked like any temporary file, so the next Open removes it after this process exits. A nil
// *spares disables the optimization.
type spares struct {
	made chan *temp

	mu   sync.Mutex
	more bool // there has been a write, so more are likely
	busy bool // a spare is being created
}

func newSpares() *spares { return &spares{made: make(chan *temp, 1)} }

// takeTemp returns an empty temporary file.
func (s *Store) takeTemp() (*temp, error) {
	if s.spares != nil {
		select {
		case t := <-s.spares.made:
			if _, err := os.Lstat(t.path); err == nil {
				return t, nil
			}
			_ = t.discard() // the spare file's directory was removed, and possibly recreated
		default:
		}
	}
	return s.createTemp()
}

// begin reports whether to create a spare now. It skips the first write, so that a process that writes only once leaves
// no file behind.
func (p *spares) begin() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.more || p.busy || len(p.made) > 0 {
		p.more = true
		return false
	}
	p.busy = true
	return true
}

func (p *spares) end(t *temp, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy = false
	if err == nil { // on failure, the next write tries again and reports the error
		p.made <- t
	}
}

// makeSpare creates a temporary file for the next write in the background. The returned function blocks until that work
// is done.
func (s *Store) makeSpare() (wait func()) {
	if s.spares == nil || !s.spares.begin() {
		return func() {}
	}
	var g sync.WaitGroup
	g.Go(func() { s.spares.end(s.createTemp()) })
	return g.Wait
}
