// Package extraargs describes how the flags in a cluster file's extraArgs are handled: which are refused, which are
// merged with Kubewright's values, and which name files to mount. Validation and static Pods read the same table. The
// package must not import api/v1alpha1, which imports it.
package extraargs

import (
	"slices"
	"strings"
)

// Programs is a set of programs.
type Programs uint8

// The programs that have extraArgs.
const (
	Etcd Programs = 1 << iota
	APIServer
	ControllerManager
	Scheduler
	Kubelet
)

// Flag describes how a user-supplied flag is handled.
type Flag struct {
	// Name has no leading dashes. In a refused flag, a trailing * matches any suffix.
	Name string

	// RefusedFor holds the programs for which users cannot set the flag, because the cluster depends on its value.
	RefusedFor Programs
	// Instead is the cluster file field that replaces a refused flag. If there is none, Why gives the reason.
	Instead, Why string

	// The other fields apply to every program that accepts the flag, because a name has only one meaning among them.

	// List is true if the user's entries are merged with Kubewright's instead of replacing them.
	List bool
	// Repeated is true if the program takes each list entry as a separate flag, instead of one comma-separated value.
	Repeated bool
	// Off maps each value that disables a default protection or feature to its consequence.
	Off map[string]string
	// Files returns the paths in a value that the program must be able to read. It is nil if the flag names no files.
	Files func(value string) []string
}

// Refused returns the flags that users cannot set for a program.
func Refused(program Programs) []Flag {
	all := slices.Concat(table, kubeletFlags())
	return slices.DeleteFunc(all, func(f Flag) bool { return f.RefusedFor&program == 0 })
}

// Lookup returns the handling of an accepted flag. It returns the zero Flag if the user's value only overrides
// Kubewright's.
func Lookup(name string) Flag {
	if i := slices.IndexFunc(table, func(f Flag) bool { return f.Name == name }); i >= 0 {
		return table[i]
	}
	return Flag{}
}

// Entries splits a comma-separated list and removes duplicates.
func Entries(list string) []string {
	var all []string
	for entry := range strings.SplitSeq(list, ",") {
		entry = strings.TrimSpace(entry)
		if entry != "" && !slices.Contains(all, entry) {
			all = append(all, entry)
		}
	}
	return all
}

func oneFile(value string) []string { return []string{value} }

// keyPair returns the two paths in a value of the form "CERTIFICATE,KEY:NAME,NAME".
func keyPair(value string) []string {
	pair, _, _ := strings.Cut(value, ":")
	return Entries(pair)
}
