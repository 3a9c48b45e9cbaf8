package registry

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// These documents have every field. They are as 0.11.0 writes them, apart from the spaces.
const (
	fullCluster = `{"cluster_id":"c","compaction_revision":1,"deferred_epoch_starts":[{"epoch":1,"revision":2}],"deferred_seal_epoch":2,` +
		`"durability":{"local":{"node":{"node_id":"a","incarnation":"i"},"epoch":1,"window_nanos":5,"accept_loss_after_nanos":0},` +
		`"mode":"quorum","quorum":0,"voters":[{"incarnation":"i","node_id":"a"}]},` +
		`"epoch":3,"history_id":"h","lease_free_epoch":3,"lease_timeout_nanos":0,"logged_epoch":0,"logged_revision":2,` +
		`"loss":{"node":{"node_id":"b","incarnation":"j"},"after":1,"until":4,"at":"2001-09-09T01:46:40Z"},` +
		`"move":{"to":"s3://x?a\u0026b","copy_id":"k"},"office":1,"origin":0,"primary":{"node_id":"a","incarnation":"i"},` +
		`"reserved_revision":9,"seq":7,"settings":{"seq":2},"trust":"bucket","write_id":"w"}`
	fullMembers = `{"cluster_id":"c","expected":[{"id":4,"peer_urls":["u"],"learner":false}],"members":{"a":9223372036854775808},` +
		`"removed":[2],"seq":7,"silent":{"a":{"start_id":"s","since":"2001-09-09T01:46:40Z"}},"write_id":"w"}`
	fullNode = `{"client_urls":["c"],"cluster_id":"c","earlier":[{"incarnation":"x","start_counter":3}],"gone_seq":7,"incarnation":"i",` +
		`"key_seq":7,"listeners":{"seq":7,"urls":null,"plain_text":true},"lost_at_epoch":0,"lost_seq":7,"member":{"name":"m","peer_urls":null},` +
		`"node_id":"n","peer_urls":["p"],"protocol":{"seq":7,"version":4},"seq":7,"sleeps_seq":7,"start_counter":1,"start_id":"s",` +
		`"version":"v","write_id":"w"}`
	fullCutover = `{"cutover":{"state":"done","fence":"5","etcd_cluster_id":"4","etcd_members":null},"write_id":"w"}`
)

// rewrite parses an edited copy of one of those documents, and returns it as it would be written with the same seq and
// write_id.
func rewrite(of, edited string) (string, error) {
	b := []byte(edited)
	var written []byte
	var writeID string
	switch of {
	case fullMembers:
		m, err := parseMembers(b, "v", "c")
		if err != nil {
			return "", err
		}
		m.Seq--
		written = m.encode()
		writeID = m.WriteID
	case fullNode:
		n, err := parseNode(b, objectstore.Info{}, "c", NodeKey("n"))
		if err != nil {
			return "", err
		}
		n.seq--
		written = n.encode()
		writeID = n.writeID
	default:
		c, err := parseCluster(b, "v", "c")
		if only, ok := errors.AsType[*CutoverError](err); ok {
			return string(marshal(storedCutover{only.Cutover, "w"})), nil
		} else if err != nil {
			return "", err
		}
		c.Seq--
		written = c.encode()
		writeID = c.WriteID
	}
	return strings.Replace(strings.Join(strings.Fields(string(written)), ""), writeID, "w", 1), nil
}

func TestDocumentsAreWrittenAsReleased(t *testing.T) {
	for _, doc := range []string{fullCluster, fullMembers, fullNode, fullCutover} {
		if got, err := rewrite(doc, doc); got != doc {
			t.Errorf("got\n%s (%v), want\n%s", got, err, doc)
		}
	}
}

func TestZeroLeavesTheStoredValue(t *testing.T) {
	want, err := parseCluster([]byte(fullCluster), "v", "c")
	if err != nil {
		t.Fatal(err)
	}
	c := want
	c.HistoryID, c.Reserved, c.Loss, c.Logged.Revision = "", 0, Loss{}, 0
	c.DeferredSeal, c.DeferredStarts, c.LeaseFreeEpoch = 0, nil, 0
	got, err := parseCluster(c.encode(), "v", "c")
	got.Seq, got.WriteID, got.stored = want.Seq, want.WriteID, want.stored
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v (%v), want %+v", got, err, want)
	}
}

// No release writes such documents, but a person may. Where 0.11.0 treats one differently, its comment says how.
func TestEditedDocuments(t *testing.T) {
	for name, c := range map[string]struct {
		doc, old, edit string
		becomes        string // what a write makes of the edit
		damaged        string // the field that is reported instead
	}{
		"an unknown null":        {doc: fullCluster, old: `"seq":7`, edit: `"sep":null,"seq":7`, becomes: `"sep":null,"seq":7`},
		"null as the settings":   {doc: fullCluster, old: `{"seq":2}`, edit: `null`, becomes: `null`},
		"null as the lone node":  {doc: fullCluster, old: `"local":`, edit: `"local":null,"x":`, damaged: "durability.local"},
		"null as the quorum":     {doc: fullCluster, old: `"quorum":0`, edit: `"quorum":null`, damaged: "durability.quorum"},
		"no quorum":              {doc: fullCluster, old: `"quorum":0,`, edit: ``, damaged: "durability.quorum"},
		"null as a list":         {doc: fullMembers, old: `[2]`, edit: `null`, damaged: "removed"},
		"null within a list":     {doc: fullMembers, old: `[2]`, edit: `[null]`, becomes: `[0]`},
		"invalid UTF-8":          {doc: fullCutover, old: `"state"`, edit: "\"\xff\":1,\"state\"", becomes: `"state"`},
		"null as the cutover":    {doc: fullCutover, old: `{"cutover":`, edit: `{"cutover":null,"x":`, damaged: "cutover"},
		"a flag of another type": {doc: fullNode, old: `"key_seq":7`, edit: `"key_seq":true`, damaged: "key_seq"},

		// 0.11.0 takes the last of two equal names in a nested object.
		"a name twice in the loss":  {doc: fullCluster, old: `"after":1`, edit: `"after":2,"after":1`, damaged: "loss"},
		"a name twice in a cutover": {doc: fullCutover, old: `"fence":"5"`, edit: `"fence":"6","fence":"5"`, damaged: "cutover"},
		"a name twice in a list":    {doc: fullMembers, old: `"id":4`, edit: `"id":5,"id":4`, damaged: "expected.0"},
		"a name twice in a member":  {doc: fullNode, old: `"name":"m"`, edit: `"name":"l","name":"m"`, damaged: "member"},

		// 0.11.0 ignores the case of names in most nested objects.
		"capitals in the loss":  {doc: fullCluster, old: `"after":1`, edit: `"After":1`, becomes: `"after":0`},
		"capitals in a start":   {doc: fullCluster, old: `"revision":2}`, edit: `"Revision":2}`, damaged: "deferred_epoch_starts"},
		"capitals in a cutover": {doc: fullCutover, old: `"state"`, edit: `"STATE"`, damaged: "cutover"},
		"capitals in a silence": {doc: fullMembers, old: `"start_id":"s"`, edit: `"START_ID":"s"`, becomes: `"start_id":""`},
		"capitals in a member":  {doc: fullNode, old: `"name":"m"`, edit: `"Name":"m"`, becomes: `"name":""`},

		// 0.11.0 accepts these.
		"an hour of one digit":  {doc: fullMembers, old: `T01:`, edit: `T1:`, damaged: "silent.a.since"},
		"a comma in a time":     {doc: fullCluster, old: `:40Z`, edit: `:40,5Z`, damaged: "loss.at"},
		"null within a string":  {doc: fullCutover, old: `"fence":"5"`, edit: `"fence":"null"`, damaged: "cutover.fence"},
		"a zero before a fence": {doc: fullCutover, old: `"fence":"5"`, edit: `"fence":"05"`, damaged: "cutover.fence"},

		// 0.11.0 carries these over unchanged. They mean the same to every reader.
		"a zero that may be absent":   {doc: fullCluster, old: `"reserved_revision":9,`, edit: `"reserved_revision":0,`, becomes: ``},
		"an empty id":                 {doc: fullCluster, old: `"history_id":"h",`, edit: `"history_id":"",`, becomes: ``},
		"a flag that is zero":         {doc: fullNode, old: `"gone_seq":7,`, edit: `"gone_seq":0,`, becomes: ``},
		"minus zero":                  {doc: fullCluster, old: `"quorum":0`, edit: `"quorum":-0`, becomes: `"quorum":0`},
		"a lone node without a delay": {doc: fullCluster, old: `,"accept_loss_after_nanos":0`, edit: ``, becomes: `,"accept_loss_after_nanos":0`},
		"null as a lone node's delay": {doc: fullCluster, old: `after_nanos":0`, edit: `after_nanos":null`, becomes: `after_nanos":0`},
		"null as a protocol":          {doc: fullNode, old: `"version":4`, edit: `"version":null`, becomes: `"version":0`},
		"null as a protocol's seq":    {doc: fullNode, old: `{"seq":7,"version"`, edit: `{"seq":null,"version"`, becomes: `{"seq":0,"version"`},
		"more in a lone node's name":  {doc: fullCluster, old: `{"node":{"node_id":"a"`, edit: `{"node":{"x":1,"node_id":"a"`, becomes: `{"node":{"node_id":"a"`},
		"more in an ended protocol":   {doc: fullNode, old: `{"seq":7,"version"`, edit: `{"x":1,"seq":6,"version"`, becomes: `{"seq":6,"version"`},
	} {
		if !strings.Contains(c.doc, c.old) {
			t.Fatalf("%s: the case doesn't apply", name)
		}
		got, err := rewrite(c.doc, strings.Replace(c.doc, c.old, c.edit, 1))
		if c.damaged != "" {
			if d, ok := errors.AsType[*DamagedError](err); !ok || d.Field != c.damaged {
				t.Errorf("%s: got %v, want damage in %s", name, err, c.damaged)
			}
		} else if want := strings.Replace(c.doc, c.old, c.becomes, 1); got != want {
			t.Errorf("%s: got\n%s (%v), want\n%s", name, got, err, want)
		}
	}
}

// 0.11.0 drops them with any change of the rule.
func TestUnknownFieldsStayWithTheLoneNode(t *testing.T) {
	c, err := parseCluster([]byte(strings.Replace(fullCluster, `"local":{`, `"local":{"zone":1,`, 1)), "v", "c")
	if err != nil {
		t.Fatal(err)
	}
	c.Durability.Voters = append(c.Durability.Voters, NodeRef{"b", "j"})
	if doc := string(c.encode()); !strings.Contains(doc, "zone") {
		t.Errorf("want the field after a change of the voters:\n%s", doc)
	}
	c.Durability.Local.Epoch++
	if doc := string(c.encode()); strings.Contains(doc, "zone") {
		t.Errorf("want no such field in another period:\n%s", doc)
	}
}
