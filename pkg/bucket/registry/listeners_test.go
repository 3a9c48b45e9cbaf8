package registry

import (
	"slices"
	"testing"
)

// Unlike a node's addresses, its listeners may change between starts.
func TestListenersMayChange(t *testing.T) {
	r, _, ctx := setup(t)
	n := testNode()
	for _, urls := range [][]string{nil, {"http://a:2379"}, {"https://a:2379", "unix://b"}, nil} {
		n.ListenerURLs, n.PlainText = urls, len(urls) == 1
		if err := r.RegisterNode(ctx, n); err != nil {
			t.Fatal(err)
		}
		got, err := r.Node(ctx, n.NodeID)
		if err != nil || !slices.Equal(got.ListenerURLs, urls) || got.PlainText != n.PlainText {
			t.Errorf("registered %q, read %q, plain text %v, %v", urls, got.ListenerURLs, got.PlainText, err)
		}
		n.StartCount++
	}
}

// After a downgrade to a version without listeners, the field remains in the document, and must be ignored.
func TestListenersOfALaterVersionEnd(t *testing.T) {
	r, store, ctx := setup(t)
	n := testNode()
	n.ListenerURLs, n.PlainText = []string{"http://a:2379"}, true
	if err := r.RegisterNode(ctx, n); err != nil {
		t.Fatal(err)
	}
	have, err := r.Node(ctx, n.NodeID)
	if err != nil {
		t.Fatal(err)
	}
	have.stored.Seq++
	overwrite(t, store, NodeKey(n.NodeID), string(encodeObject(have.stored)))
	if got, err := r.Node(ctx, n.NodeID); err != nil || got.ListenerURLs != nil || got.PlainText {
		t.Errorf("read %q, plain text %v, %v", got.ListenerURLs, got.PlainText, err)
	}
}
