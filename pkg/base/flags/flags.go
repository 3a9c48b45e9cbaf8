package flags

import (
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/urfave/cli/v2"
)

// Lenient wraps flags so that this package parses them and their environment variables. Every flag of every program
// passes through it. The CLI library's parsers accept an empty value, read 010 as 8, and report only "parse error" for an
// invalid value. Values are available from the cli.Context as usual, but a flag's Destination is not set.
func Lenient(flags []cli.Flag) []cli.Flag {
	out := make([]cli.Flag, len(flags))
	for i, f := range flags {
		switch f := f.(type) {
		case *cli.StringFlag:
			out[i] = parsedBy(f, f.Value, func(v string) (string, error) { return v, nil })
		case *cli.StringSliceFlag:
			out[i] = repeatedFlag{f}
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

// AnyCase returns a case-insensitive flag, whose value is converted to lower case.
func AnyCase(f *cli.StringFlag) cli.Flag {
	return parsedBy(f, f.Value, func(v string) (string, error) { return Word(v), nil })
}

// InMegabytes returns a flag whose value is parsed by Megabytes.
func InMegabytes(f *cli.Int64Flag) cli.Flag { return parsedBy(f, f.Value, Megabytes) }

// DurationOr returns a flag that accepts a Go duration. Any other value is passed to the given fallback parser.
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

// libraryFlag is the method set of the CLI library's built-in flags.
type libraryFlag interface {
	cli.DocGenerationFlag
	cli.RequiredFlag
	cli.CategorizableFlag
	cli.ActionableFlag
}

// parsedFlag wraps a library flag with a custom parser.
type parsedFlag[T any] struct {
	libraryFlag
	def     T
	parse   func(string) (T, error)
	fromEnv bool
}

func parsedBy[T any](f libraryFlag, def T, parse func(string) (T, error)) cli.Flag {
	return &parsedFlag[T]{libraryFlag: f, def: def, parse: parse}
}

// Apply defines the flag in set. The first non-empty environment variable overrides the default. Whether a variable may
// be empty is for config.CheckVariables to say, because some variables have no flag.
func (f *parsedFlag[T]) Apply(set *flag.FlagSet) error {
	v := &value[T]{v: f.def, parse: f.parse, usage: f.GetUsage(), isBool: !f.TakesValue()}
	f.fromEnv = false
	for _, name := range f.GetEnvVars() {
		if text := Clean(os.Getenv(name)); !IsEmpty(text) && !f.fromEnv {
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

// IsSet reports whether an environment variable set the flag. The library checks the command line itself.
func (f *parsedFlag[T]) IsSet() bool { return f.fromEnv }

// value is a flag.Value. The CLI library reads it back by parsing what String returns.
type value[T any] struct {
	v      T
	parse  func(string) (T, error)
	usage  string
	isBool bool
}

func (v *value[T]) Set(text string) (err error) {
	if err := checkEmpty(v.usage, text); err != nil {
		return fmt.Errorf("it %w", err)
	}
	v.v, err = v.parse(text)
	return err
}

func (v *value[T]) String() string   { return fmt.Sprint(v.v) }
func (v *value[T]) Get() any         { return v.v }
func (v *value[T]) IsBoolFlag() bool { return v.isBool }

// repeatedFlag is a flag that may be repeated. The library collects its values, so they are checked after parsing.
type repeatedFlag struct{ *cli.StringSliceFlag }

func (f repeatedFlag) RunAction(c *cli.Context) error {
	for _, v := range c.StringSlice(f.Name) {
		if err := checkEmpty(f.Usage, v); err != nil {
			return WrongUse("a value of --%s %w", f.Name, err)
		}
	}
	return f.StringSliceFlag.RunAction(c)
}
