package migration

import (
	"io"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

// records is an etcdsnap.Source.
type records []record.Record

func (r *records) Header() datafile.Header { return datafile.Header{} }

func (r *records) Next() (record.Record, error) {
	if len(*r) == 0 {
		return record.Record{}, io.EOF
	}
	next := (*r)[0]
	*r = (*r)[1:]
	return next, nil
}

// TestQuotasSurviveEtcd: a real etcd runs on a file with quotas, and hands them back in its own snapshot.
func TestQuotasSurviveEtcd(t *testing.T) {
	role, err := proto.Marshal(&authpb.Role{Name: []byte("tenant")})
	check(t, err)
	users, err := auth.Import(2, false, 2, nil, map[string][]byte{"tenant": role})
	check(t, err)
	state := auth.New()
	for i := range users {
		check(t, state.Apply(&users[i]))
	}
	quota, err := state.SetQuota("tenant", auth.Quota{Bytes: 1 << 20})
	check(t, err)
	all := records(append(users, quota...))
	for i := range all {
		all[i].Revision, all[i].CreateRevision, all[i].Sub = 2, 2, int32(i)
	}
	file := filepath.Join(t.TempDir(), "netsy.db")
	_, err = etcdsnap.Export(t.Context(), file, &all, etcdsnap.ExportOptions{})
	check(t, err)

	e := restore(t, file)
	_, err = e.Defragment(within(t), e.Endpoints()[0]) // rewrites the database
	check(t, err)
	p := newPlace(t).withEtcdAPI(t)
	if done := p.mustCtl(t, "import", "etcd", "--keep-revisions", "--snapshot", e.save(t)); done["quotas"] != float64(1) {
		t.Errorf("%v", done)
	}
	p.verify(t)
	if _, done := p.export(t); done["quotas"] != float64(1) {
		t.Errorf("exported again: %v", done)
	}
}
