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

// Values merges Kubewright's value of a flag (own) with the user's value (users), and returns one value for each time
// that the flag must be passed. A list flag gets the user's entries, followed by Kubewright's entries that the user
// does not override. Any other flag gets only the user's value.
func Values(name, own, users string) []string {
	flag := extraargs.Lookup(name)
	if !flag.List {
		return []string{users}
	}

	entries := extraargs.Entries(users)
	for _, entry := range extraargs.Entries(own) {
		// Entries with the same subject override each other: "-tokencleaner" and "tokencleaner", or "A=1" and "A=2".
		overridden := slices.ContainsFunc(entries, func(other string) bool { return subject(other) == subject(entry) })
		if !overridden {
			entries = append(entries, entry)
		}
	}

	if flag.Repeated {
		return entries
	}
	return []string{strings.Join(entries, ",")}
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
