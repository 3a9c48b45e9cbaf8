package kubernetes_test

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// explainedLoss are the errors of a kube-apiserver whose watches are cancelled by the jump.
var explainedLoss = append([]harness.Explained{
	{Pattern: regexp.MustCompile(`required revision has been compacted|too old resource version`), Reason: "it is told to list again"},
	{Pattern: regexp.MustCompile(`failed to list .*(etcdserver: no leader|there is no connection available); reinitializing`),
		Reason: "a list reached a node that was still storing the jump; it is tried again"},
	{Pattern: regexp.MustCompile(`"Failed to update lease".*the object has been modified`),
		Reason: "the last renewal of its own lease was lost; it reads the lease again"},
}, explainedOutage...)

// TestAcceptedLoss loses all disks with writes that the bucket lacks. kube-apiserver runs all the time, and must
// forget the lost objects.
func TestAcceptedLoss(t *testing.T) {
	onlyOnNetsy(t)
	store := harness.NewStore(harness.CleanUpLast(t), target, "kubernetes", threeNodes)
	store.Netsy.Set("replication.chunk_buffer.threshold_age_minutes", 10)
	c := prepare(t, store, harness.Options{EventTTL: eventTTL, CompactionInterval: harness.DefaultInterval}, explainedLoss...)
	store.Start()
	c.startAPI(t)
	maps := c.client.CoreV1().ConfigMaps(c.namespace(t, "loss"))
	create := func(name string) uint64 {
		o, err := maps.Create(t.Context(), configMap(name, ""), metav1.CreateOptions{})
		check(t, err)
		return revisionOf(o)
	}
	create("kept")
	// A Primary that stops uploads everything. The next one then uploads nothing for ten minutes.
	leader := c.leader(t)
	leader.Stop()
	leader.Start()
	await(t, "three voters acknowledge writes", func(ctx context.Context) (bool, error) {
		metrics, err := c.leader(t).Metrics(ctx)
		return strings.Contains(metrics, "\nnetsy_primary_voters 3\n"), err
	})
	store.Netsy.AwaitVoters()
	var seen uint64
	for i := range 20 {
		seen = create("lost-" + strconv.Itoa(i))
	}
	cached := func(want int) (names []string) {
		await(t, "the cache lists "+strconv.Itoa(want)+" objects", func(ctx context.Context) (bool, error) {
			list, err := maps.List(ctx, metav1.ListOptions{ResourceVersion: "0"})
			if err != nil { // while the cache is filled again
				t.Log(err)
				return false, nil
			}
			names = nil
			for _, o := range list.Items {
				names = append(names, o.Name)
			}
			return len(names) == want, nil
		})
		return names
	}
	cached(21)

	netsy := c.store.Netsy
	c.leader(t).Kill() // first, or it would upload what it has
	for _, m := range cluster.Up(netsy.Nodes()) {
		m.Kill()
	}
	for _, m := range netsy.Nodes() {
		m.Wipe()
		m.Start()
	}
	netsy.Ctl("cluster", "recover", "--accept-data-loss", "--yes")
	// The Primary stores the jump's 2.5 million revisions, and then each replica does. That is more than one event's time.
	jump, cancel := proc.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	for _, m := range netsy.Nodes() {
		check(t, m.Proc.Out.Await(jump, "event=process_ready", m.Proc.Done))
		m.AwaitReady()
	}
	c.api.AwaitReady()

	if rev := create("new"); rev <= seen {
		t.Errorf("a new object has revision %d, and a lost one had %d", rev, seen)
	}
	if got, want := cached(2), []string{"kept", "new"}; !slices.Equal(got, want) {
		t.Errorf("kube-apiserver lists %q, want %q", got, want)
	}
	c.sameEverywhere(t)
}
