// Package flags reads the values of flags and environment variables as people write them, in the same way in all of
// Netsy's programs.
package flags

import (
	"errors"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Clean removes what a file of variables leaves around a value: spaces, the carriage return of a Windows line, and the
// quotes that Docker's --env-file keeps.
func Clean(v string) string {
	v = strings.TrimSpace(v)
	if n := len(v); n >= 2 && (v[0] == '"' || v[0] == '\'') && v[n-1] == v[0] {
		return strings.TrimSpace(v[1 : n-1])
	}
	return v
}

// CleanEnvironment applies Clean to every environment variable of the process. A program calls it first, because
// libraries read their variables themselves: credentials, proxies, the temporary directory.
func CleanEnvironment() {
	for _, entry := range os.Environ() {
		if name, v, _ := strings.Cut(entry, "="); Clean(v) != v {
			_ = os.Setenv(name, Clean(v)) // it fails only for a name that nobody can look up
		}
	}
}

// Word returns the spelling in which one of a few choices is compared, such as a log level.
func Word(v string) string { return strings.ToLower(Clean(v)) }

// Bool reads true, yes, on and their opposites, in any case, and the short forms that strconv.ParseBool knows.
func Bool(v string) (bool, error) {
	switch Word(v) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0":
		return false, nil
	}
	return false, errors.New("must be true or false (or yes, no, on, off)")
}

var leadingZeros = regexp.MustCompile(`^([-+]?)0[0_]*([0-9])`)

// Int reads a whole number. Leading zeros don't make it octal; 1_000 and 0x10 mean what they do in Go.
func Int(v string) (int64, error) {
	n, err := strconv.ParseInt(leadingZeros.ReplaceAllString(Clean(v), "$1$2"), 0, 64)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return 0, errors.New("has too many digits")
	case err != nil:
		return 0, errors.New("must be a whole number without a unit, such as 100")
	}
	return n, nil
}

// Float reads a finite number.
func Float(v string) (float64, error) {
	f, err := strconv.ParseFloat(Clean(v), 64)
	if err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
		return 0, errors.New("must be a number with a decimal point and without a unit, such as 0.005")
	}
	return f, nil
}

// Duration reads a duration as Go writes it. Its units are not taken in capitals, since 1M may mean a month.
func Duration(v string) (time.Duration, error) {
	d, err := time.ParseDuration(Clean(v))
	if err != nil {
		return 0, errors.New("must be a duration in the units ms, s, m or h, such as 90s, 1h30m or 720h")
	}
	return d, nil
}
