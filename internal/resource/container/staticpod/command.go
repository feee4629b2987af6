package staticpod

import (
	"maps"
	"slices"
)

// Command returns a command line with Kubewright's flags sorted by name, followed by the user's (ArgumentsToCommand in
// kubeadm). Values decides how a flag that appears in both is merged.
func Command(program string, flags, extra map[string]string) []string {
	command := []string{program}
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		if _, given := extra[name]; !given {
			command = append(command, "--"+name+"="+flags[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(extra)) {
		for _, value := range Values(name, flags[name], extra[name]) {
			command = append(command, "--"+name+"="+value)
		}
	}
	return command
}
