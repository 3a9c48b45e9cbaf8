// Package statuspage serves the view of netsyctl status as a web page on the health port, from the perspective of one
// process. The page is unauthenticated, so sensitive details are redacted (see View.Redact).
//
// All viewers share one periodic query of the nodes and the bucket (see read.go), and the page shows the age of its
// data. Without viewers, it makes no requests.
package statuspage

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// Options configures a Page.
type Options struct {
	ClusterID   string
	ClusterName string // what people call the cluster; the default is its id
	Store       objectstore.Store
	Ask         clusterview.Ask
	Source      *identity.Source // the process's certificate; if nil, the page omits certificates

	// Overview queries a node for its size and writes over time. If it is nil, the page has no charts.
	Overview func(context.Context, registry.Node) (*peerpb.Overview, error)

	// Known returns, from memory, the latest cluster state that the process has received from an elector. It may be
	// nil, or return nil.
	Known func() *peerpb.ClusterState

	Role, Name string        // display names of the process, such as "netsy-node" and "node-1"
	Status     func() string // optional; returns the process's status, such as "leading"

	Logger hclog.Logger // optional
}

// maxViewers bounds concurrent requests; further ones get a 503 with Retry-After. Each request holds a goroutine and a
// page of about 20 kB for at most viewerTimeout.
const maxViewers = 256

// writeTimeout bounds the time spent writing to a slow client.
const writeTimeout = 10 * time.Second

// site is what the pages of a cluster and of a follower share.
type site struct {
	o       Options
	viewers chan struct{}
}

func newSite(o Options) site { return site{o, make(chan struct{}, maxViewers)} }

// Page serves the status page. Its handler is safe for concurrent use.
//
// The page is unauthenticated, so its viewers must not be able to multiply the requests to the bucket or the nodes.
// They share two caches: one of the bucket, and one of the nodes' answers, which is refreshed more often. A viewer that
// finds a cache out of date starts one read, which all viewers wait for. Nothing is read while nobody looks.
//
// A viewer waits only for viewerTimeout, and then gets what is known, with its age. So the page also works while the
// bucket hangs.
//
// From the two caches, each request builds a findings.Observation, redacts it, and diagnoses it as netsyctl status
// would. Options.show words the result for the template.
type Page struct {
	site
	bucket    cache[clusterview.Reading]
	answers   cache[answers]
	collector *clusterview.Collector
	cancel    context.CancelFunc
}

// New returns a Page, which stays idle until its first request. The caller must call Close.
func New(o Options) *Page {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Known == nil {
		o.Known = func() *peerpb.ClusterState { return nil }
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &Page{site: newSite(o), cancel: cancel}
	p.collector = clusterview.NewCollector(clusterview.Options{
		Store: o.Store, ClusterID: o.ClusterID, Ask: o.Ask, Source: o.Source,
	})
	p.bucket = cache[clusterview.Reading]{every: readEvery, read: p.read, ctx: ctx}
	p.answers = cache[answers]{every: askEvery, read: p.ask, ctx: ctx}
	return p
}

// Close cancels any reads in progress and waits for them. Handlers continue to serve cached data.
func (p *Page) Close() {
	p.cancel()
	p.bucket.get(context.Background()) // waits for the read in progress
	p.answers.get(context.Background())
}

// Handler serves the page at /status and its JSON form at /status.json, and redirects / to the page. It passes all
// other requests to the given handler.
func (p *Page) Handler(rest http.Handler) http.Handler {
	return p.routes(rest, p.serveHTML, p.serveJSON)
}

func (p *site) routes(rest http.Handler, asHTML, asJSON http.HandlerFunc) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", rest)
	mux.Handle("/{$}", p.guard(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "status") // relative, so that it works behind a proxy with a path prefix
		w.WriteHeader(http.StatusFound)
	}))
	mux.Handle("/status", p.guard(asHTML))
	mux.Handle("/status.json", p.guard(asJSON))
	return mux
}

// guard sets the security headers, allows only GET and HEAD, and limits concurrent requests.
func (p *site) guard(next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for k, v := range securityHeaders {
			w.Header().Set(k, v)
		}
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "only GET and HEAD", http.StatusMethodNotAllowed)
			return
		}
		select {
		case p.viewers <- struct{}{}:
			defer func() { <-p.viewers }()
		default:
			w.Header().Set("Retry-After", "2")
			http.Error(w, "too many concurrent requests", http.StatusServiceUnavailable)
			return
		}
		// Ignore the error. A ResponseWriter that doesn't support deadlines, such as a test recorder, has no slow
		// client to guard against.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(viewerTimeout + writeTimeout))
		next(w, r)
	})
}

func (p *Page) serveHTML(w http.ResponseWriter, r *http.Request) {
	s := p.collect(r.Context())
	p.render(w, r, p.o.show(&s))
}

// render serves the whole page or, with ?fragment, only the parts that an open page refreshes.
func (p *site) render(w http.ResponseWriter, r *http.Request, shown *page) {
	name := "page"
	if r.URL.Query().Has("fragment") {
		name = "fragment"
	}
	var b bytes.Buffer
	if err := templates.ExecuteTemplate(&b, name, shown); err != nil {
		p.o.Logger.Error("the status page can't be shown", "event", logevent.StatusPageFailed, "error", err)
		http.Error(w, "the page can't be shown: see this process's log", http.StatusInternalServerError)
		return
	}
	write(w, "text/html; charset=utf-8", b.Bytes())
}

// document is the body of /status.json: the view, plus the page's own fields.
type document struct {
	*clusterview.View
	Name       string           `json:"name"`
	Verdict    findings.Verdict `json:"verdict"`
	Summary    string           `json:"summary"`
	StatusPage about            `json:"status_page"`
}

// about is the page's own part of /status.json: the observing process, the time of each read, and the findings. A nil
// time means that the data has never been read.
type about struct {
	Process        string             `json:"process"`
	At             time.Time          `json:"at"`
	NodesAsked     *time.Time         `json:"nodes_asked_at"`
	LeadershipRead *time.Time         `json:"cluster_json_read_at"`
	NodesRead      *time.Time         `json:"registrations_read_at"`
	LogRead        *time.Time         `json:"object_log_read_at"`
	SnapshotRead   *time.Time         `json:"snapshots_read_at"`
	Findings       []findings.Finding `json:"findings"`
	Usage          *usage             `json:"usage"` // nil if no node has reported its usage
}

func (p *Page) serveJSON(w http.ResponseWriter, r *http.Request) {
	s := p.collect(r.Context())
	report := s.Report()
	d := document{s.View, p.o.nameOf(s.View), report.Verdict, report.Summary, about{
		Process: p.o.Role + " " + p.o.Name, At: s.Now.UTC(), NodesAsked: moment(s.Asked), LeadershipRead: moment(s.Leadership),
		NodesRead: moment(s.Registered), LogRead: moment(s.End), SnapshotRead: moment(s.Snapshots), Findings: report.Findings,
		Usage: s.Usage,
	}}
	for i, f := range d.StatusPage.Findings {
		d.StatusPage.Findings[i].What, d.StatusPage.Findings[i].Next = plain(f.What), f.Next
	}
	writeJSON(w, d)
}

func writeJSON(w http.ResponseWriter, d any) {
	b, err := json.MarshalIndent(d, "", "  ")
	if err != nil { // unreachable: the document holds only plain values
		panic(errors.Join(errors.New("statuspage: encoding the view as JSON"), err))
	}
	write(w, "application/json", append(b, '\n'))
}

func moment(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	t = t.UTC()
	return &t
}

func write(w http.ResponseWriter, kind string, body []byte) {
	w.Header().Set("Content-Type", kind)
	_, _ = w.Write(body) // nothing can be done if the client has disconnected
}
