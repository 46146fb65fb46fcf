package types

import (
	"slices"
	"strings"
)

// KeepRetired adds to a text of [Text] the kinds and fields that only an earlier one has, and the
// types that they need. Snapshots of older clusters still hold them, and protobuf never gives the
// number of a field to another.
func KeepRetired(text, earlier string) string {
	now, before := parse(text), parse(earlier)
	for _, kind := range before.kinds {
		if !slices.ContainsFunc(now.kinds, sameWords(kind, 3)) {
			now.kinds = append(now.kinds, kind)
			now.take(before, kind)
		}
	}
	for _, name := range slices.Clone(now.names) {
		for _, field := range before.fields[name] {
			if !slices.ContainsFunc(now.fields[name], sameWords(field, 1)) {
				now.fields[name] = append(now.fields[name], field)
				now.take(before, field)
			}
		}
	}
	lines := slices.Concat(now.comments, now.kinds)
	for _, name := range now.names {
		lines = append(append(lines, "type "+name), now.fields[name]...)
	}
	return strings.Join(lines, "\n") + "\n"
}

// table has the lines of a text.
type table struct {
	comments, kinds []string
	names           []string // of the types, in order
	fields          map[string][]string
}

func parse(text string) *table {
	t := &table{fields: map[string][]string{}}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch first, rest, _ := strings.Cut(line, " "); first {
		case "#":
			t.comments = append(t.comments, line)
		case "kind":
			t.kinds = append(t.kinds, line)
		case "type":
			t.names, t.fields[rest] = append(t.names, rest), nil
		default:
			name := t.names[len(t.names)-1]
			t.fields[name] = append(t.fields[name], line)
		}
	}
	return t
}

// take copies the type at the end of a line, and those of its fields, if they are missing.
func (t *table) take(from *table, line string) {
	_, shape, _ := strings.CutLast(line, " ")
	name := strings.Trim(shape, "*[]{}?")
	fields, known := from.fields[name]
	if _, present := t.fields[name]; present || !known {
		return
	}
	t.names, t.fields[name] = append(t.names, name), fields
	for _, field := range fields {
		t.take(from, field)
	}
}

// sameWords matches the lines that begin with the same words as this one.
func sameWords(line string, count int) func(string) bool {
	start := strings.Join(strings.Fields(line)[:count], " ") + " "
	return func(other string) bool { return strings.HasPrefix(other, start) }
}
