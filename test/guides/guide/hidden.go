package guide

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
)

// load returns the blocks of o.Page, with the sections of o.Hidden in the place of their marks.
func load(o Options) ([]block, error) {
	if o.Page == "" {
		return nil, nil
	}
	page, err := parseFile(o.Page)
	if err != nil {
		return nil, err
	}
	if o.Section != "" {
		if page, err = between(page, o.Section, cmp.Or(o.Through, o.Section)); err != nil {
			return nil, fmt.Errorf("%s: %w", o.Page, err)
		}
	}
	sections := map[string][]block{}
	if o.Hidden != "" {
		if sections, err = readSections(o.Hidden); err != nil {
			return nil, err
		}
	}
	var out []block
	for _, b := range page {
		if b.language != hiddenMark {
			out = append(out, b)
			continue
		}
		section, ok := sections[b.text]
		if !ok {
			return nil, fmt.Errorf("%s:%d: the test has no hidden section %q, or the page has named it before", o.Page, b.line, b.text)
		}
		delete(sections, b.text)
		out = append(out, section...)
	}
	if len(sections) > 0 {
		return nil, fmt.Errorf("%s: the page has no place for the sections %q", o.Hidden, slices.Sorted(maps.Keys(sections)))
	}
	return out, nil
}

// between returns the blocks of the sections from first to last.
func between(page []block, first, last string) ([]block, error) {
	start := slices.IndexFunc(page, func(b block) bool { return b.section == first })
	if start < 0 {
		return nil, fmt.Errorf("no blocks under the heading %q", first)
	}
	for end := len(page); end > start; end-- {
		if page[end-1].section == last {
			return page[start:end], nil
		}
	}
	return nil, fmt.Errorf("no blocks under the heading %q after %q", last, first)
}

// readSections returns the blocks of a file by the mark that they follow.
func readSections(path string) (map[string][]block, error) {
	blocks, err := parseFile(path)
	if err != nil {
		return nil, err
	}
	sections, name := map[string][]block{}, ""
	for _, b := range blocks {
		if b.language == hiddenMark {
			name = b.text
			continue
		}
		b.source = path
		sections[name] = append(sections[name], b)
	}
	return sections, nil
}

func parseFile(path string) ([]block, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	blocks, err := parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return blocks, nil
}
