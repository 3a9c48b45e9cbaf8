package flags

import (
	"errors"
	"strings"
)

// ErrEmpty refuses an empty value. A script's unset variable leaves one behind, and a program that took it for "not
// given" would act on another cluster, on all keys, or without a protection.
var ErrEmpty = errors.New("is empty: give it a value, or leave it out")

// IsEmpty reports whether v has no more than what "$A" or "$A,$B" leave behind if the variables are unset.
func IsEmpty(v string) bool { return strings.Trim(Clean(v), ", \t") == "" }

// ifEmpty introduces the meaning of an empty value in a flag's help.
const ifEmpty = "; if empty, "

// IfEmpty returns the help of a flag that accepts an empty value. Lenient looks for the meaning in the help, so no flag
// can accept an empty value without explaining it.
func IfEmpty(usage, meaning string) string { return usage + ifEmpty + meaning }

// checkEmpty returns ErrEmpty if v is empty, and the flag's help doesn't say what that means.
func checkEmpty(usage, v string) error {
	if IsEmpty(v) && !strings.Contains(usage, ifEmpty) {
		return ErrEmpty
	}
	return nil
}
