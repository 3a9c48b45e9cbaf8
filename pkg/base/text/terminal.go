package text

import (
	"fmt"
	"io"
	"strings"
)

// Names and documents in a bucket are written by others, such as a fleet's tenants. If a program printed them as they
// are, their authors could clear the operator's screen, or add a line that looks like the program's own. Escaping each
// value where it is formatted would miss one, so the programs escape their output where they write it.

// LineWriter returns a writer for text that people read. It treats each Write as one line, with any blank lines around
// it, and escapes everything inside it that isn't printable or a tab. So a caller writes each of its own lines
// separately, and a line break inside a formatted value appears as \n.
func LineWriter(w io.Writer) io.Writer { return lineWriter{w} }

type lineWriter struct{ raw io.Writer }

func (w lineWriter) Write(p []byte) (int, error) {
	all := string(p)
	rest := strings.TrimLeft(all, "\n")
	line := strings.TrimRight(rest, "\n")
	before, after := all[:len(all)-len(rest)], rest[len(line):]
	if _, err := io.WriteString(w.raw, before+printableCells(line)+after); err != nil {
		return 0, err
	}
	return len(p), nil
}

func printableCells(line string) string {
	cells := strings.Split(line, "\t")
	for i, cell := range cells {
		cells[i] = Printable(cell)
	}
	return strings.Join(cells, "\t")
}

// Raw returns the writer below a LineWriter, and any other writer as it is. It is for output that has an encoding of
// its own, for bytes that the user has asked for, and for text that has been escaped already.
func Raw(w io.Writer) io.Writer {
	if lines, ok := w.(lineWriter); ok {
		return lines.raw
	}
	return w
}

// JSONWriter returns the writer below w for a json.Encoder, which writes whole values. It escapes the control characters
// that JSON allows in a string, because some terminals obey them.
func JSONWriter(w io.Writer) io.Writer { return jsonWriter{Raw(w)} }

type jsonWriter struct{ raw io.Writer }

var jsonControls = func() *strings.Replacer {
	var pairs []string
	for r := '\u007f'; r <= '\u009f'; r++ {
		pairs = append(pairs, string(r), fmt.Sprintf(`\u%04x`, r))
	}
	return strings.NewReplacer(pairs...)
}()

func (w jsonWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.raw, jsonControls.Replace(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Message makes an error's text safe to print. Its own line breaks can't be told from those inside a quoted name, so all
// of them stay, and every further line is indented as a part of the message.
func Message(s string) string {
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		if lines[i] = printableCells(line); i > 0 && line != "" && !strings.HasPrefix(line, "  ") {
			lines[i] = "  " + lines[i]
		}
	}
	return strings.Join(lines, "\n")
}
