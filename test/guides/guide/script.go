package guide

import (
	"fmt"
	"path"
	"strings"
)

// script converts a page to a shell script, which prints a marker line before and after each block of commands.
func script(o Options, blocks []block, mark string) string {
	var s strings.Builder
	fmt.Fprintln(&s, "set -euo pipefail")
	o.world(&s)
	fmt.Fprintf(&s, "cd %q\n", o.Dir)
	s.WriteString(o.Before + "\n")
	for i, b := range blocks {
		if b.commands() {
			fmt.Fprintf(&s, "printf '\\n%%s\\n' '%s'\n%sprintf '\\n%%s\\n' '%s'\n", begin(mark, i), b.shell(), end(mark, i))
		} else {
			s.WriteString(b.shell())
		}
	}
	s.WriteString(o.After + "\n")
	return s.String()
}

// shell returns the commands that carry out a block.
func (b block) shell() string {
	if b.file != "" {
		return fmt.Sprintf("mkdir -p '%s'\ncat > '%s' <<'%s'\n%s%s\n", path.Dir(b.file), b.file, mark, b.text, mark)
	}
	if !b.commands() {
		return ""
	}
	text := b.text
	if b.background != "" {
		text = fmt.Sprintf("{\n%s} > '%s' 2>&1 < /dev/null &\n", text, b.background)
	}
	if b.status != "" {
		text = fmt.Sprintf("__status=0\n{\n%s} || __status=$?\n", text) +
			fmt.Sprintf("[ $__status = %s ] || { echo \"exit status $__status, want %[1]s\"; false; }\n", b.status)
	}
	if b.on == "" && b.each == "" {
		return text
	}
	var s strings.Builder
	names := strings.Split(b.on+b.each, ",")
	for _, name := range names {
		own := strings.ReplaceAll(text, names[0], name)
		if b.on != "" {
			fmt.Fprintf(&s, "on %s 'set -euo pipefail\n%s' < /dev/null\n", name, strings.ReplaceAll(own, "'", `'\''`))
		} else {
			s.WriteString(own)
		}
	}
	return s.String()
}

// world writes the commands that set up the shell's new namespaces.
func (o Options) world(s *strings.Builder) {
	fmt.Fprint(s, `mount --make-rprivate /
mount -t proc proc /proc
ip link set lo up
__own=$(mktemp -d)
mount -t tmpfs tmpfs "$__own"
`)
	for i, dir := range append([]string{"/etc"}, o.Own...) {
		fmt.Fprintf(s, "mkdir \"$__own/upper%d\" \"$__own/work%d\"\nmount -t overlay overlay -o lowerdir=%s,upperdir=\"$__own/upper%d\",workdir=\"$__own/work%d\" %s\n", i, i, dir, i, i, dir)
	}
	for _, h := range o.Hosts {
		fmt.Fprintf(s, "ip addr add %s/32 dev lo\necho '%s %s' >> /etc/hosts\n", h.IP, h.IP, h.Name)
	}
}

func begin(mark string, i int) string { return fmt.Sprintf("%s begin %d", mark, i) }
func end(mark string, i int) string   { return fmt.Sprintf("%s end %d", mark, i) }

// printed returns the output of block i, and whether the block completed.
func printed(output, mark string, i int) (text string, done bool) {
	_, text, began := strings.Cut(output, "\n"+begin(mark, i)+"\n")
	if !began {
		return "", false
	}
	text, _, done = strings.Cut(text, "\n"+end(mark, i)+"\n")
	return text, done
}
