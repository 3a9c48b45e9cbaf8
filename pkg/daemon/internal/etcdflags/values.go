package etcdflags

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/kv/limit"
)

// The functions that the table applies to the values of mapped settings.

// same passes a value to Netsy's setting of the same name.
func same(t *translator, name, text string) error {
	t.netsy[name] = withoutIPv4Brackets(text)
	return nil
}

var bracketedIPv4 = regexp.MustCompile(`://\[([0-9.]+)\]`)

// withoutIPv4Brackets removes the brackets around IPv4 addresses, which Go's URL parser rejects. Some templates, such
// as Cilium's, bracket every address.
func withoutIPv4Brackets(urls string) string { return bracketedIPv4.ReplaceAllString(urls, "://$1") }

func number(text string, least, most int64) (int64, error) {
	n, err := flags.Int(text)
	if err != nil {
		return 0, fmt.Errorf("%w (got %q)", err, text)
	}
	if n < least {
		return 0, fmt.Errorf("must be at least %d (got %d)", least, n)
	}
	if n > most {
		return 0, fmt.Errorf("must be at most %d (got %d)", most, n)
	}
	return n, nil
}

func duration(text string) (time.Duration, error) {
	d, err := flags.Duration(text)
	if err != nil {
		return 0, fmt.Errorf("%w (got %q)", err, text)
	}
	if d < 0 {
		return 0, fmt.Errorf("must not be negative (got %s)", text)
	}
	return d, nil
}

// capped parses a limit whose maximum is lower in Netsy than in etcd. Operators tend to set these generously, so a
// higher value is capped with a warning.
func (t *translator) capped(name, text string, most int64) (int, error) {
	n, err := number(text, 1, math.MaxInt64)
	if n > most {
		t.warn(t.given[name].source, "is %d, but Netsy's highest limit is %d: requests beyond that are refused", n, most)
	}
	return int(min(n, most)), err
}

func (t *translator) maxRequestBytes(name, text string) (err error) {
	t.Limits.RequestBytes, err = t.capped(name, text, limit.MaxRequestBytes)
	return err
}

func (t *translator) maxTxnOps(name, text string) (err error) {
	t.Limits.TxnOps, err = t.capped(name, text, limit.MaxTxnOps)
	return err
}

func (t *translator) quota(_, text string) error {
	n, err := number(text, math.MinInt64, math.MaxInt64)
	t.Quota = max(n, 0) // in etcd, a negative value disables the quota
	return err
}

func (t *translator) maxStreams(_, text string) error {
	n, err := number(text, 0, math.MaxUint32)
	t.MaxStreams = uint32(n)
	return err
}

// minProgressInterval matches etcd's minimum. As in etcd, shorter intervals are raised to it.
const minProgressInterval = 100 * time.Millisecond

func (t *translator) progressInterval(_, text string) error {
	d, err := duration(text)
	if d > 0 {
		t.ProgressInterval = max(d, minProgressInterval)
	}
	return err
}

func (t *translator) slowRequest(_, text string) error {
	d, err := flags.Duration(text) // etcd accepts a negative one
	if d > 0 && (t.SlowRequest == 0 || d < t.SlowRequest) {
		t.SlowRequest = d
	}
	return err
}

// keepalive parses a keepalive setting. As in etcd, 0 selects gRPC's default.
func (t *translator) keepalive(name, text string) (err error) {
	at := map[string]*time.Duration{
		"grpc-keepalive-min-time": &t.MinPing, "grpc-keepalive-interval": &t.Keepalive.Time, "grpc-keepalive-timeout": &t.Keepalive.Timeout,
	}
	*at[name], err = duration(text)
	return err
}

func (t *translator) bcryptCost(_, text string) error {
	n, err := number(text, int64(bcrypt.MinCost), int64(bcrypt.MaxCost))
	t.Logins.BcryptCost = int(n)
	return err
}

// Bounds of a token's lifetime. A token is renewed while it is used, and that needs a few seconds.
const (
	minTokenTTL = 5 * time.Second
	maxTokenTTL = math.MaxUint32 * time.Second
)

// authToken reads "simple", or "jwt" with options: jwt,priv-key=FILE,sign-method=RS256,ttl=10m.
func (t *translator) authToken(name, text string) error {
	kind, rest, _ := strings.Cut(text, ",")
	if kind == "simple" {
		return nil
	}
	options := map[string]string{}
	for _, option := range config.List(rest) {
		key, v, _ := strings.Cut(option, "=")
		options[key] = v
	}
	switch {
	case kind != "jwt":
		return errors.New("must be simple, or jwt with its options")
	case options["priv-key"] == "":
		return errors.New("has no priv-key, so it asks to accept another issuer's tokens, which Netsy can't: let clients log in with passwords")
	}
	ttl, err := duration(cmp.Or(options["ttl"], "5m")) // etcd's default
	if err != nil || ttl < minTokenTTL || ttl > maxTokenTTL {
		return fmt.Errorf("must have a ttl of at least %s, such as ttl=10m (got %q)", minTokenTTL, options["ttl"])
	}
	t.Logins.TokenTTL = ttl.Truncate(time.Second)
	t.Notes = append(t.Notes, Note{Setting: t.given[name].source,
		Text: fmt.Sprintf("This key is not read. Tokens are random, are stored only as hashes, and expire %s after their last use.", ttl)})
	return nil
}

// authTokenTTL is applied after authToken. As in etcd, it has no effect on jwt tokens.
func (t *translator) authTokenTTL(_, text string) error {
	n, err := number(text, int64(minTokenTTL/time.Second), int64(maxTokenTTL/time.Second))
	t.Logins.TokenTTL = cmp.Or(t.Logins.TokenTTL, time.Duration(n)*time.Second)
	return err
}

func (t *translator) logLevel(name, text string) error {
	switch level := flags.Word(text); {
	case name == "debug" && level == "true":
		t.netsy["log-level"] = "debug"
	case name == "debug":
	case slices.Contains([]string{"dpanic", "panic", "fatal"}, level):
		t.netsy["log-level"] = "error"
	default:
		t.netsy["log-level"] = level
	}
	return nil
}

func (t *translator) pprof(name, text string) error {
	if text == "true" && t.get("bind-health") == "" {
		t.ignore(t.given[name].source, "Profiles are served on the health port. Set NETSY_BIND_HEALTH to open it.")
	}
	return same(t, name, text)
}

func (t *translator) logFormat(_, text string) error {
	format, ok := map[string]string{"json": "json", "console": "text"}[flags.Word(text)]
	if !ok {
		return fmt.Errorf("must be json or console (got %q)", text)
	}
	t.netsy["log-format"] = format
	return nil
}

func (t *translator) logOutputs(_, text string) error {
	t.LogOutputs = nil
	for _, output := range config.List(text) {
		if output == "default" || output == "systemd/journal" {
			output = "stderr"
		}
		if !slices.Contains(t.LogOutputs, output) {
			t.LogOutputs = append(t.LogOutputs, output)
		}
	}
	return nil
}

// maxRetention is the longest retention that the cluster file allows.
const maxRetention = 365 * 24 * time.Hour

// compaction parses the two auto-compaction settings. It returns the retention period, or 0 unless compaction is
// periodic.
func (t *translator) compaction() time.Duration {
	mode, retention := t.given["auto-compaction-mode"], t.given["auto-compaction-retention"]
	byRevision := flags.Word(mode.text) == "revision"
	if !byRevision && mode.text != "" && flags.Word(mode.text) != "periodic" {
		t.refuse(mode.source, "must be periodic or revision (got %q)", mode.text)
	}
	n, notNumber := number(cmp.Or(retention.text, "0"), 0, math.MaxInt64)
	period, notPeriod := duration(retention.text)
	switch {
	case notNumber == nil && byRevision:
		t.CompactionRevisions = n
	case notNumber == nil: // a plain number means hours
		return time.Duration(min(n, int64(maxRetention/time.Hour))) * time.Hour
	case notPeriod != nil:
		t.refuse(retention.source, "must be a number of hours or revisions, or a duration such as 30m (got %q)", retention.text)
	case byRevision:
		t.warn(retention.source, "is a duration, but the mode is revision: as in etcd, history is never compacted")
	case period > 0:
		return min(max(period, time.Second), maxRetention)
	}
	return 0
}
