package logevent

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/base/text"
)

// NewLogger returns an hclog logger with three changes:
//
//   - A field has the same text in JSON as in the text format. hclog's JSON has a number for a duration and {} for a
//     store.
//   - Every entry is one line. hclog splits a multi-line error across lines, which defeats grep. Control characters
//     are escaped in the message too, where hclog does so only in fields.
//   - Secrets are redacted from messages and fields.
func NewLogger(o *hclog.LoggerOptions) hclog.Logger { return NewLoggerFor(o, nil) }

// NewLoggerFor is like NewLogger, but adds the flags that select the cluster to any netsyctl command that a log entry
// suggests.
func NewLoggerFor(o *hclog.LoggerOptions, cluster advice.Target) hclog.Logger {
	return logger{hclog.New(o), cluster}
}

type logger struct {
	hclog.Logger
	cluster advice.Target
}

func (l logger) Log(level hclog.Level, msg string, args ...any) {
	if level >= l.GetLevel() {
		l.Logger.Log(level, text.Printable(l.oneLine(msg)), l.plain(args)...)
	}
}

func (l logger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }
func (l logger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }
func (l logger) Info(msg string, args ...any)  { l.Log(hclog.Info, msg, args...) }
func (l logger) Warn(msg string, args ...any)  { l.Log(hclog.Warn, msg, args...) }
func (l logger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l logger) With(args ...any) hclog.Logger {
	return logger{l.Logger.With(l.plain(args)...), l.cluster}
}
func (l logger) Named(name string) hclog.Logger { return logger{l.Logger.Named(name), l.cluster} }
func (l logger) ResetNamed(name string) hclog.Logger {
	return logger{l.Logger.ResetNamed(name), l.cluster}
}

// plain returns a copy of args, with keys and values converted so that text and JSON logs show them alike.
func (l logger) plain(args []any) []any {
	out := make([]any, len(args))
	for i, v := range args {
		out[i] = l.plainValue(v)
	}
	return out
}

// plainValue leaves numbers, booleans and nil as they are. Lists stay lists; everything
// else becomes a string of one line.
func (l logger) plainValue(v any) any {
	switch v := v.(type) {
	case nil:
		return nil
	case string:
		return l.oneLine(v)
	case time.Time:
		return v.Format(time.RFC3339Nano)
	case error, fmt.Stringer:
		return l.oneLine(fmt.Sprint(v))
	}
	switch r := reflect.ValueOf(v); r.Kind() {
	case reflect.Bool, reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64, reflect.Float32, reflect.Float64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return v
	case reflect.Slice:
		list := make([]string, r.Len())
		for i := range list {
			x := l.plainValue(r.Index(i).Interface())
			s, ok := x.(string)
			if !ok {
				return v // a slice of numbers
			}
			list[i] = s
		}
		return list
	}
	return l.oneLine(fmt.Sprint(v))
}

// oneLine prepares s for logging. It adds the cluster's flags to suggested netsyctl commands, redacts secrets, and
// joins multiple lines, such as those from errors.Join.
func (l logger) oneLine(s string) string {
	s = redact.Text(l.cluster.Relayed(s))
	if !strings.ContainsAny(s, "\r\n") {
		return s
	}
	var lines []string
	for line := range strings.FieldsFuncSeq(s, func(r rune) bool { return r == '\n' || r == '\r' }) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "; ")
}
