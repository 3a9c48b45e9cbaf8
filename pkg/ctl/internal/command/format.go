package command

import (
	"encoding/json"
	"io"
	"os"
	"unicode/utf8"

	"github.com/mattn/go-isatty"

	"github.com/netsy-io/netsy/pkg/base/text"
)

// Values of the --output flag.
const (
	formatTable = "table"
	FormatJSON  = "json"
	FormatYAML  = "yaml"
)

// WriteJSON writes v as an indented document.
func WriteJSON(w io.Writer, v any) error {
	e := json.NewEncoder(text.JSONWriter(w))
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// TextOrBytes returns b as a string if JSON can hold it as one, and otherwise unchanged.
func TextOrBytes(b []byte) (*string, []byte) {
	if !utf8.Valid(b) {
		return nil, b
	}
	s := string(b)
	return &s, nil
}

// IsTerminal reports whether a reader or a writer is a terminal.
func IsTerminal(stream any) bool {
	if w, ok := stream.(io.Writer); ok {
		stream = text.Raw(w)
	}
	f, ok := stream.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}
