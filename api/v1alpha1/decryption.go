package v1alpha1

import "fmt"

// Decryption configures how encrypted files on the workstation are read.
type Decryption struct {
	// Command is a program and its arguments, such as [sops, -d]. It gets a file's path as its last argument, and
	// prints the plain text. It runs in the directory of the cluster file.
	Command []string `json:"command,omitempty"`
	// Suffixes lists the endings of paths that need the command, such as .age. SOPS files need no entry, because they
	// are recognized by their content.
	Suffixes []string `json:"suffixes,omitempty"`
	// Skip lists the endings of paths that stay encrypted, because a program in the cluster decrypts them.
	Skip []string `json:"skip,omitempty"`
}

// checkDecryption validates the decryption section. Its command is required only if suffixes are listed.
func (v *validation) checkDecryption(d Decryption) {
	const field, want = "decryption.command", "a program and its arguments, such as [sops, -d]"
	switch {
	case len(d.Command) == 0 && len(d.Suffixes) > 0:
		v.wrongOrMissing(field, "", want)
	case len(d.Command) > 0 && d.Command[0] == "":
		v.wrongOrMissing(field+"[0]", "", want)
	}

	for name, list := range map[string][]string{"suffixes": d.Suffixes, "skip": d.Skip} {
		for i, suffix := range list {
			if !pathEnding().MatchString(suffix) {
				v.wrongOrMissing(fmt.Sprintf("decryption.%s[%d]", name, i), suffix,
					"the ending of a path, without wildcards, such as .age")
			}
		}
	}
}

var pathEnding = lazyRegexp(`^[^*?]+$`)
