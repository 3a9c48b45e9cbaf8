package forward

import "github.com/netsy-io/netsy/internal/kv/limit"

const (
	// MaxRequestBytes bounds one request: the most that etcd's API can be set to take, and as much
	// room for gRPC's and our own framing as etcd leaves.
	MaxRequestBytes = limit.MaxRequestBytes + 512<<10

	// framing bounds what a message has besides the etcd message in it.
	framing = 64

	// maxWaiting bounds the calls that wait to be sent. It is the Primary's own bound:
	// behind so many a call would time out anyway.
	maxWaiting = 10000

	// maxServed bounds the requests of one stream that are worked on. At the rate that
	// a Primary commits, these are several batches; what comes beyond waits unread,
	// which slows the sender down.
	maxServed = 4096

	// maxMerged bounds the requests, or the answers, that share a message, but for the last
	// request and for an answer that is larger by itself. Two dozen ordinary ones fit,
	// enough to share what a message costs by itself.
	maxMerged = 28 << 10

	// maxErrorText bounds what the text of an error adds to a message.
	maxErrorText = 4096
)
