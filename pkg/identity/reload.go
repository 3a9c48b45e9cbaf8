package identity

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// file is a file name together with the environment variable that configures it.
type file struct{ variable, name string }

func (f file) fault(err error) error { return &FileError{f.variable, f.name, err} }

// reloadable is a value that is parsed from TLS files, and parsed again when they change.
//
// Each call of reload reads the files, which costs far less than the handshake that needs them. It compares their
// contents, not their times, so the symlink swaps of the kubelet and of cert-manager's CSI driver need no special
// handling. Files that can't be read or parsed leave the last good value in use: an operator who replaces a certificate
// and its key one after the other causes no outage.
//
// Without files, the value changes only by set. A reloadable is safe for concurrent use once it is open.
type reloadable[T any] struct {
	files   []file
	parse   func(files []file, content [][]byte) (T, error)
	observe reloadObserver

	mu      sync.Mutex // held while the files are read
	content [][]byte   // from which the value was parsed
	refused [][]byte   // that caused the fault; nil if the files couldn't be read

	value atomic.Pointer[T]
	fault atomic.Pointer[error] // why the files were unusable when they were last read, or nil
}

// reloadObserver reports what happens to a reloadable's files. Each change causes one call, however many handshakes
// find it.
type reloadObserver interface {
	adopted()
	refused(err error)
	recovered() // the files match the value in use again
}

// open loads the files, and fails if they are unusable. It doesn't call the observer.
func (r *reloadable[T]) open(observe reloadObserver, parse func([]file, [][]byte) (T, error), files ...file) error {
	r.files, r.parse, r.observe = files, parse, observe
	content, err := readFiles(files)
	if err != nil {
		return err
	}
	return r.adopt(content)
}

func (r *reloadable[T]) set(value T) { r.value.Store(&value) }

// loaded returns the value in use, without waiting for the disk. It is zero if there has been none.
func (r *reloadable[T]) loaded() (value T) {
	if p := r.value.Load(); p != nil {
		return *p
	}
	return value
}

// refusal returns the error of the last reload, without waiting for the disk.
func (r *reloadable[T]) refusal() error {
	if err := r.fault.Load(); err != nil {
		return *err
	}
	return nil
}

// current returns the value for a new handshake.
func (r *reloadable[T]) current() T {
	_ = r.reload() // the observer has reported the error
	return r.loaded()
}

// reload adopts the files if they have changed. It returns an error if they are unusable.
func (r *reloadable[T]) reload() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	content, err := readFiles(r.files)
	changed := err == nil && !sameContent(content, r.content)
	if changed {
		err = r.adopt(content)
	}
	before := r.refusal()
	r.fault.Store(&err)
	isSameFault := err != nil && before != nil && err.Error() == before.Error() && sameContent(content, r.refused)
	switch {
	case isSameFault:
	case err != nil:
		r.refused = content
		r.observe.refused(err)
	case changed:
		r.observe.adopted()
	case before != nil:
		r.observe.recovered()
	}
	return err
}

func (r *reloadable[T]) adopt(content [][]byte) error {
	value, err := r.parse(r.files, content)
	if err != nil {
		return err
	}
	r.content = content
	r.set(value)
	return nil
}

func readFiles(files []file) (content [][]byte, _ error) {
	for _, f := range files {
		b, err := readFile(f.name)
		if err != nil {
			return nil, f.fault(err)
		}
		content = append(content, b)
	}
	return content, nil
}

func sameContent(a, b [][]byte) bool { return slices.EqualFunc(a, b, bytes.Equal) }

// reloadEvery calls reload periodically until ctx is done.
func reloadEvery(ctx context.Context, every time.Duration, reload func()) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			reload()
		}
	}
}
