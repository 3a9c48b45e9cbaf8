package advice

import (
	"fmt"
	"slices"
	"strings"
)

// Errorf is like fmt.Errorf, but keeps the Commands among args for Target.Message.
func Errorf(format string, args ...any) error {
	return &advisedError{fmt.Errorf(format, args...), format, args}
}

type advisedError struct {
	error
	format string
	args   []any
}

func (e *advisedError) Unwrap() error { return e.error }

// Message returns the text of err, with the target's flags in each command that was given to
// Errorf for err or for an error that it wraps.
func (t Target) Message(err error) string {
	if e, ok := err.(*advisedError); ok {
		args := slices.Clone(e.args)
		for i, arg := range args {
			if c, ok := arg.(Command); ok {
				args[i] = t.Line(c)
			}
		}
		err = fmt.Errorf(e.format, args...)
	}
	var message strings.Builder
	rest := err.Error()
	for _, cause := range causes(err) {
		if before, after, quoted := strings.Cut(rest, cause.Error()); quoted {
			message.WriteString(before + t.Message(cause))
			rest = after
		}
	}
	return message.String() + rest
}

func causes(err error) (all []error) {
	switch e := err.(type) {
	case interface{ Unwrap() error }:
		all = append(all, e.Unwrap())
	case interface{ Unwrap() []error }:
		all = append(all, e.Unwrap()...)
	}
	return slices.DeleteFunc(all, func(cause error) bool { return cause == nil })
}

// Complete returns err with the text that Message gives it. err may be nil.
func (t Target) Complete(err error) error {
	if err == nil {
		return nil
	}
	return reworded(err, t.Message(err))
}

func reworded(err error, text string) error {
	if text == err.Error() {
		return err
	}
	return &rewordedError{err, text}
}

type rewordedError struct {
	cause error
	text  string
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.cause }
