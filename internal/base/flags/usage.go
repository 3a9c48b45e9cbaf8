package flags

import "fmt"

// UsageError means that a command doesn't understand its command line, or a variable or file that completes the line.
// Nothing was done.
type UsageError struct{ error }

func (e *UsageError) Unwrap() error { return e.error }

// WrongUse is fmt.Errorf for a UsageError.
func WrongUse(format string, args ...any) error { return &UsageError{fmt.Errorf(format, args...)} }
