package gather

import (
	"strings"

	"github.com/kubewright/kubewright/internal/host/owned"
)

// readConfigs returns the concatenated text of other programs' configuration files; a directory stands for the files
// in it. It skips unreadable files, which are no reason to fail a host.
func (g *gatherer) readConfigs(paths ...string) string {
	var text strings.Builder
	read := func(path string) {
		if b, err := owned.ReadFile(g.env.Files, path); err == nil {
			text.WriteString(string(b) + "\n")
		}
	}

	for _, path := range paths {
		names, err := g.env.Files.List(path)
		if err != nil { // not a directory, so try it as a file
			read(path)
		}
		for _, name := range names {
			read(path + "/" + name)
		}
	}
	return text.String()
}

// setting splits a line such as `key = "value" # comment`.
func setting(line, separator string) (key, value string) {
	line, _, _ = strings.Cut(line, " #")
	key, value, _ = strings.Cut(line, separator)
	return strings.TrimSpace(key), strings.Trim(value, " \t\r\n\"")
}
