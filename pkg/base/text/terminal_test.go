package text

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
)

func TestLineWriter(t *testing.T) {
	for written, want := range map[string]string{
		"":                           "",
		"\n\n":                       "\n\n",
		"\nNAME\té\n\n":              "\nNAME\té\n\n",
		"a prompt: ":                 "a prompt: ",
		"a\x1b[2J\nforged\r\u009b\n": `a\x1b[2J\nforged\r\u009b` + "\n",
		`escaped \n already`:         `escaped \n already`,
	} {
		var got, raw strings.Builder
		if n, err := io.WriteString(LineWriter(&got), written); got.String() != want || n != len(written) || err != nil {
			t.Errorf("%q: got %q (%d bytes, error: %v), want %q", written, &got, n, err, want)
		}
		if _, _ = io.WriteString(Raw(LineWriter(&raw)), written); raw.String() != written {
			t.Errorf("%q: got %q from the raw writer, want it unchanged", written, &raw)
		}
	}
}

func TestMessage(t *testing.T) {
	got, want := Message("a\x1b[2J\r\nforged\n\n  run this"), `a\x1b[2J\r`+"\n  forged\n\n  run this"
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestJSONWriter(t *testing.T) {
	var got strings.Builder
	err := json.NewEncoder(JSONWriter(LineWriter(&got))).Encode("é\u009b2J\x7f\x1b\u00a0")
	if want := `"é\u009b2J\u007f\u001b` + "\u00a0\"\n"; got.String() != want || err != nil {
		t.Errorf("got %q (error: %v), want %q", &got, err, want)
	}
}
