//go:build linux

package powercut

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/file"
)

func openBucket(t *testing.T, dir string) (*file.Store, error) {
	return file.Open(t.Context(), file.Config{Dir: filepath.Join(dir, "bucket"), Prefix: "prod"})
}

type object struct {
	version objectstore.Version
	digest  string
}

// playBucket makes the requests of a Primary, and of a compactor that replaces chunks by a snapshot.
func playBucket(t *testing.T, r *run) {
	objects := map[string]object{}
	r.reached(fmt.Sprint(objects))
	s, err := openBucket(t, r.Dir)
	must(t, err)
	put := func(key string, size int) {
		cond, body := objectstore.IfAbsent(), noise(len(r.acks), size)
		if old, ok := objects[key]; ok {
			cond = objectstore.IfMatch(old.version)
		}
		version, err := s.Put(t.Context(), key, body, cond)
		must(t, err)
		objects[key] = object{version, digest(body)}
		r.reached(fmt.Sprint(objects))
	}
	put("cluster.json", 600)
	put("chunks/1", 100)
	put("chunks/2", 5000)
	put("cluster.json", 700)
	put("snapshots/2", 100_000)
	put("chunks/1", 0)
	must(t, s.Delete(t.Context(), "chunks/2", objectstore.Always()))
	delete(objects, "chunks/2")
	r.reached(fmt.Sprint(objects))
	put("pins/a/2", 1000)
}

func lookAtBucket(t *testing.T, dir string, report func(string)) error {
	s, err := openBucket(t, dir)
	if err != nil {
		return err
	}
	objects := map[string]object{}
	err = objectstore.ListAll(t.Context(), s, "", "", func(listed objectstore.Info) error {
		body, info, err := objectstore.ReadAll(t.Context(), s, listed.Key, 1<<20)
		objects[listed.Key] = object{info.Version, digest(body)}
		return err
	})
	report(fmt.Sprint(objects))
	return err
}
