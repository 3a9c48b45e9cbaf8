package config

import (
	"errors"
	"testing"
)

// A file truncated at any point is a transient problem, because it may still be being written. A complete but invalid
// file is a permanent one.
func TestCutShort(t *testing.T) {
	lasting := func(s string) bool {
		_, err := Parse("c.jsonc", []byte(s))
		var ps Problems
		return errors.As(err, &ps) && ps.Lasting()
	}
	for _, whole := range []string{minimal, design, Sample(), "/* cluster */\n// of test\n" + minimal} {
		for n := range whole {
			if lasting(whole[:n]) {
				t.Errorf("lasting, if cut after %q", whole[max(0, n-30):n])
			}
		}
	}
	for _, wrong := range []string{`{}`, `{"a": tru}`, `{"a": tru }`, minimal + `}`, minimal + `x`, `{"a" 1}`, `{a}`, `{"a": 1 x}`, `]`} {
		if !lasting(wrong) {
			t.Errorf("%s may recover by itself", wrong)
		}
	}
}
