package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
)

// during lists the profiles that cover only the measurement. The parameter is its length in seconds.
var during = map[string]string{
	"cpu": "/profile?seconds=%d", "allocs": "/allocs?seconds=%d", "mutex": "/mutex?seconds=%d", "block": "/block?seconds=%d",
}

// profile begins to take profiles of all members, if they serve any. The function that it returns waits for them, and
// then takes one of each heap.
func (t *target) profile(ctx context.Context, dir, load string, d time.Duration) (wait func() error) {
	if len(t.profiles) == 0 {
		return func() error { return nil }
	}
	leader, err := t.leader(ctx)
	if err != nil {
		return func() error { return err }
	}
	file := func(member int, kind string) string {
		who := nodeName(member)
		if member == leader {
			who = "leader"
		}
		return filepath.Join(dir, fmt.Sprintf("%s-%s.%s.%s.pprof", filepath.Base(t.dir), load, who, kind))
	}
	var g errgroup.Group
	for i, url := range t.profiles {
		for kind, page := range during {
			g.Go(func() error { return fetch(ctx, url+fmt.Sprintf(page, max(1, int(d.Seconds()))), file(i, kind)) })
		}
	}
	return func() error {
		err := g.Wait()
		for i, url := range t.profiles {
			err = errors.Join(err, fetch(ctx, url+"/heap?gc=1", file(i, "heap")))
		}
		return err
	}
}

// fetch keeps a page in a file.
func fetch(ctx context.Context, url, file string) error {
	page, err := fetchPage(ctx, url)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(page), 0o644)
}
