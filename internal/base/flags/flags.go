package flags

import (
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/urfave/cli/v2"
)

// Lenient returns flags in which the booleans, numbers and durations, and their variables, are read by this package. The
// CLI library takes 010 for 8, and says "parse error" of a value that it can't read. The values are in the
// cli.Context as usual; a flag's Destination is not set.
func Lenient(flags []cli.Flag) []cli.Flag {
	out := make([]cli.Flag, len(flags))
	for i, f := range flags {
		switch f := f.(type) {
		case *cli.BoolFlag:
			out[i] = parsedBy(f, f.Value, Bool)
		case *cli.IntFlag:
			out[i] = parsedBy(f, int64(f.Value), Int)
		case *cli.Int64Flag:
			out[i] = parsedBy(f, f.Value, Int)
		case *cli.Float64Flag:
			out[i] = parsedBy(f, f.Value, Float)
		case *cli.DurationFlag:
			out[i] = parsedBy(f, f.Value, Duration)
		default:
			out[i] = f
		}
	}
	return out
}

// AnyCase returns a flag whose value is one of a few words, which the command gets in lower case.
func AnyCase(f *cli.StringFlag) cli.Flag {
	return parsedBy(f, f.Value, func(v string) (string, error) { return Word(v), nil })
}

// DurationOr returns a flag that takes a duration as Go writes it, or else as other reads it.
func DurationOr(f *cli.DurationFlag, other func(string) (time.Duration, error)) cli.Flag {
	return parsedBy(f, f.Value, func(v string) (time.Duration, error) {
		if d, err := Duration(v); err == nil {
			return d, nil
		}
		d, err := other(Clean(v))
		if err != nil {
			return 0, fmt.Errorf("must be a duration: %w", err)
		}
		return d, nil
	})
}

// libraryFlag is what the CLI library's own flags can do.
type libraryFlag interface {
	cli.DocGenerationFlag
	cli.RequiredFlag
	cli.CategorizableFlag
	cli.ActionableFlag
}

// parsedFlag is a flag of the CLI library with another parser.
type parsedFlag[T any] struct {
	libraryFlag
	def     T
	parse   func(string) (T, error)
	fromEnv bool
}

func parsedBy[T any](f libraryFlag, def T, parse func(string) (T, error)) cli.Flag {
	return &parsedFlag[T]{libraryFlag: f, def: def, parse: parse}
}

// Apply defines the flag in set. Its first variable that isn't empty replaces the default.
func (f *parsedFlag[T]) Apply(set *flag.FlagSet) error {
	v := &value[T]{v: f.def, parse: f.parse, isBool: !f.TakesValue()}
	f.fromEnv = false
	for _, name := range f.GetEnvVars() {
		if text := Clean(os.Getenv(name)); text != "" && !f.fromEnv {
			if err := v.Set(text); err != nil {
				return fmt.Errorf("%s (--%s): %w (got %q)", name, f.Names()[0], err, text)
			}
			f.fromEnv = true
		}
	}
	for _, name := range f.Names() {
		set.Var(v, name, f.GetUsage())
	}
	return nil
}

// IsSet reports whether a variable has set the flag. The library itself looks at the command line.
func (f *parsedFlag[T]) IsSet() bool { return f.fromEnv }

// value is a flag.Value. The CLI library reads it back by parsing what String returns.
type value[T any] struct {
	v      T
	parse  func(string) (T, error)
	isBool bool
}

func (v *value[T]) Set(text string) (err error) {
	v.v, err = v.parse(text)
	return err
}

func (v *value[T]) String() string   { return fmt.Sprint(v.v) }
func (v *value[T]) Get() any         { return v.v }
func (v *value[T]) IsBoolFlag() bool { return v.isBool }
