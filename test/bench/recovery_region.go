package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/snapshot"
	"go.uber.org/zap"
)

// A backup outlives a lone member's disk and bucket.
type backup struct {
	restore []string   // the command that lets the member start again
	others  [][]string // commands to time beside it
}

// withBackup measures how long it takes to restore a backup, start a member, and write to it.
func withBackup(ctx context.Context, b *builds, o options, t *target) (recoveryRound, error) {
	if _, err := t.createObjects(ctx, b, "pods", o.pods); err != nil {
		return nil, err
	}
	backUp := t.copyBucket
	if t.name == etcdName {
		backUp = t.saveSnapshot
	}
	saved, err := backUp(ctx, b)
	return func(ctx context.Context) ([]time.Duration, error) {
		if err := t.loseRegion(); err != nil {
			return nil, err
		}
		begun := time.Now()
		if err := t.runBeside(ctx, saved.restore...); err != nil {
			return nil, err
		}
		restored := time.Since(begun)
		if err := t.revive(ctx, 0); err != nil {
			return nil, err
		}
		took := []time.Duration{time.Since(begun), restored}
		for _, command := range saved.others {
			begun := time.Now()
			if err := t.runBeside(ctx, command...); err != nil {
				return nil, err
			}
			took = append(took, time.Since(begun))
		}
		return took, t.checkPods(ctx, o.pods)
	}, err
}

func (t *target) loseRegion() error {
	t.procs[0].kill()
	if err := os.RemoveAll(t.dataDir(0)); err != nil || t.bucket == "" {
		return err
	}
	return errors.Join(os.RemoveAll(t.bucket), os.Mkdir(t.bucket, 0o755))
}

func (t *target) checkPods(ctx context.Context, want int) error {
	c, err := t.connect(0)
	if err != nil {
		return err
	}
	defer c.Close()
	const prefix = "/registry/pods/"
	resp, err := pb.NewKVClient(c).Range(ctx, &pb.RangeRequest{Key: []byte(prefix), RangeEnd: end(prefix), CountOnly: true})
	if err == nil && resp.Count != int64(want) {
		err = fmt.Errorf("%w: %d of %d pods were restored", errWrong, resp.Count, want)
	}
	return err
}

// copyBucket makes a copy in a second bucket, which ends with a snapshot.
func (t *target) copyBucket(ctx context.Context, b *builds) (backup, error) {
	ctl, err := b.netsy(ctx, "netsyctl")
	if err != nil {
		return backup{}, err
	}
	if t.name == besideName {
		ctl = filepath.Join(filepath.Dir(t.procs[0].cmd.Path), "netsyctl")
	}
	second, err := onS3(ctx, b, t.dir+"-copy")
	if err != nil {
		return backup{}, err
	}
	if err := t.procs[0].stop(); err != nil {
		return backup{}, err
	}
	bucket := t.flag("--bucket")
	if err := t.runBeside(ctx, ctl, "--bucket", bucket, "bucket", "snapshot", "create"); err != nil {
		return backup{}, err
	}
	return backup{
		restore: []string{ctl, "--bucket", second.url(), "restore", "--into", bucket},
		others:  [][]string{{ctl, "--bucket", bucket, "pin", "add", "restored"}, {ctl, "--bucket", bucket, "du"}},
	}, t.runBeside(ctx, ctl, "--bucket", bucket, "backup", "--into", second.url())
}

// saveSnapshot leaves etcd's snapshot on the local disk, which spares its restore a download.
func (t *target) saveSnapshot(ctx context.Context, b *builds) (backup, error) {
	etcdutl, err := b.tool("etcdutl@3.7")
	if err != nil {
		return backup{}, err
	}
	file := filepath.Join(t.dir, "snapshot.db")
	restore := []string{etcdutl, "snapshot", "restore", file, "--bump-revision", "1000000000", "--mark-compacted"}
	for _, name := range []string{"--name", "--data-dir", "--initial-cluster", "--initial-advertise-peer-urls"} {
		restore = append(restore, name, t.flag(name))
	}
	_, err = snapshot.SaveWithVersion(ctx, zap.NewNop(), clientv3.Config{Endpoints: t.endpoints, TLS: t.tls}, file)
	return backup{restore: restore}, err
}

// flag returns the value of one of the first member's flags.
func (t *target) flag(name string) string {
	args := t.procs[0].cmd.Args
	return args[slices.Index(args, name)+1]
}

// runBeside runs a command with the first member's environment.
func (t *target) runBeside(ctx context.Context, command ...string) error {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir, cmd.Env = t.dir, append(t.procs[0].cmd.Environ(), "TMPDIR="+t.dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), err, out)
	}
	return nil
}

// withKeyInEnv passes the master key to nodes without a cluster file.
func withKeyInEnv(in newStorage) newStorage {
	return func(ctx context.Context, b *builds, dir string) (storage, error) {
		s, err := in(ctx, b, dir)
		s.env = append(s.env, fmt.Sprint("NETSY_ENCRYPTION_KEY=", s.encryption["key"]))
		return s, err
	}
}
