package guide

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// block is a fenced block of a page.
type block struct {
	line     int // of the opening fence, from 1
	language string
	file     string // where its text goes
	skip     string // why its commands are not run
	text     string // ends with a newline, unless empty
	section  string // the title of the last "## " heading above it
	source   string // the file of hidden steps that contains the block, or "" for the page

	// How its commands are run: see the package's documentation.
	on, each, background, status string
}

// commands reports whether the block is to be run.
func (b block) commands() bool { return b.language == "sh" && b.skip == "" && b.file == "" }

const fence = "```"

// hiddenMark is the language of a block that stands for a line like <!-- test: NAME -->. Its text is the name.
const hiddenMark = "<!-- test -->"

var markForm = regexp.MustCompile(`^<!-- test: (.+) -->$`)

// parse returns the fenced blocks of a page, in order. Blocks may be indented, as in
// lists; that much is removed from each line.
func parse(page string) ([]block, error) {
	var out []block
	var open *block
	var indent, section string
	for i, line := range strings.Split(page, "\n") {
		trimmed := strings.TrimLeft(line, " ")
		switch mark := markForm.FindStringSubmatch(trimmed); {
		case open == nil && strings.HasPrefix(line, "## "):
			section = strings.TrimPrefix(line, "## ")
		case open == nil && mark != nil:
			out = append(out, block{line: i + 1, language: hiddenMark, text: mark[1], section: section})
		case open == nil && strings.HasPrefix(trimmed, fence):
			b, err := parseInfo(strings.TrimPrefix(trimmed, fence))
			if err != nil {
				return nil, fmt.Errorf("line %d: %w", i+1, err)
			}
			b.line, b.section = i+1, section
			open, indent = &b, line[:len(line)-len(trimmed)]
		case open != nil && strings.TrimSpace(line) == fence:
			out, open = append(out, *open), nil
		case open != nil:
			open.text += strings.TrimPrefix(line, indent) + "\n"
		}
	}
	if open != nil {
		return nil, fmt.Errorf("line %d: the block isn't closed", open.line)
	}
	return out, nil
}

// parseInfo parses the info string after an opening fence. A skip reason extends to the end of the line.
func parseInfo(info string) (b block, err error) {
	b.language, info, _ = strings.Cut(strings.TrimSpace(info), " ")
	if b.language == "console" || b.language == "bash" || b.language == "shell" || b.language == "" {
		return b, fmt.Errorf("a block of kind %q: commands are sh, their output is text", b.language)
	}
	for info != "" {
		if b.skip, _ = strings.CutPrefix(info, "skip="); b.skip != info {
			break
		}
		b.skip = ""
		var word string
		word, info, _ = strings.Cut(info, " ")
		name, value, _ := strings.Cut(word, "=")
		field := map[string]*string{"file": &b.file, "on": &b.on, "each": &b.each, "background": &b.background, "status": &b.status}[name]
		if field == nil || value == "" || strings.ContainsAny(value, "'\"$") {
			return b, fmt.Errorf("%q: want file=PATH, on=NAMES, each=NAMES, background=FILE, status=N or skip=REASON", word)
		}
		*field = value
	}
	if b.on+b.each+b.background+b.status != "" && !b.commands() {
		return b, errors.New("on=, each=, background= and status= are for commands that are run")
	}
	if b.on != "" && b.each != "" {
		return b, errors.New("give one of on= and each=")
	}
	if b.skip != "" && b.language != "sh" {
		return b, fmt.Errorf("skip= is for commands, this is %s", b.language)
	}
	return b, nil
}
