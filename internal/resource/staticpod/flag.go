package staticpod

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/extraargs"
)

// File is a path that a flag names.
type File struct{ Flag, Path string }

// Files returns the files that the user's flags refer to, sorted by flag name.
func Files(users map[string]string) []File {
	var list []File
	for _, name := range slices.Sorted(maps.Keys(users)) {
		if t := extraargs.Lookup(name); t.Files != nil && users[name] != "" {
			for _, p := range t.Files(users[name]) {
				list = append(list, File{name, path.Clean(p)})
			}
		}
	}
	return list
}

// Values returns the values of a flag, one for each time that it is passed. For a list flag these are the user's
// entries, followed by Kubewright's entries (own) that the user does not override. For any other flag it is the user's
// value.
func Values(name, own, users string) []string {
	t := extraargs.Lookup(name)
	if !t.List {
		return []string{users}
	}

	all := extraargs.Entries(users)
	for _, entry := range extraargs.Entries(own) {
		if !slices.ContainsFunc(all, func(other string) bool { return subject(other) == subject(entry) }) {
			all = append(all, entry)
		}
	}

	if t.Repeated {
		return all
	}
	return []string{strings.Join(all, ",")}
}

// subject returns the name that an entry enables or disables, such as tokencleaner for -tokencleaner, or
// InitialCorruptCheck for InitialCorruptCheck=false.
func subject(entry string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(entry, "-"), "=")
	return name
}

// Has reports whether a comma-separated list contains an entry.
func Has(list, entry string) bool { return slices.Contains(extraargs.Entries(list), entry) }

// Repeated reports whether a flag may be passed several times, with one value each.
func Repeated(name string) bool { return extraargs.Lookup(name).Repeated }

// SwitchedOff returns a message for each default that the user's flags disable, such as "controllers contains
// -tokencleaner: …".
func SwitchedOff(users map[string]string) []string {
	var messages []string
	for _, name := range slices.Sorted(maps.Keys(users)) {
		for _, entry := range extraargs.Entries(users[name]) {
			if why := extraargs.Lookup(name).Off[entry]; why != "" {
				messages = append(messages, name+" contains "+entry+": "+why)
			}
		}
	}
	return messages
}
