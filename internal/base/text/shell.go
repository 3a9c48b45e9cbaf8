package text

import (
	"fmt"
	"regexp"
	"strings"
)

// Command returns a line from which a shell reads exactly these words. No word can contain a NUL byte, because no
// program's argument can.
func Command(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = quote(word)
	}
	return strings.Join(quoted, " ")
}

// plainWord needs no quotes. It doesn't begin with =, which zsh would expand.
var plainWord = regexp.MustCompile(`^[\w/.:@+,-][\w/.:@%+=,-]*$`)

func quote(word string) string {
	switch {
	case plainWord.MatchString(word):
		return word
	case Printable(word) == word:
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	// The word has characters that a terminal would interpret. Octal escapes mean the same in every locale, and in a
	// shell that lacks $'…' they at least can't end the quotes.
	var b strings.Builder
	for _, c := range []byte(word) {
		if c < ' ' || c > '~' || c == '\'' || c == '\\' {
			fmt.Fprintf(&b, `\%03o`, c)
		} else {
			b.WriteByte(c)
		}
	}
	return "$'" + b.String() + "'"
}
