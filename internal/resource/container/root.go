package container

import (
	"bytes"
	"cmp"
	"path"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/resource/files"
)

// ConfigPath is the path of containerd's configuration file.
const ConfigPath = "/etc/containerd/config.toml"

// rootKey precedes the root directory in the configurations that Kubewright writes.
const rootKey = "\nroot = "

// RootIn returns the root directory in a configuration of containerd or CRI-O, or containerd's default if none is set.
// It also reports whether Kubewright wrote the configuration and that setting.
func RootIn(config []byte) (root string, own bool) {
	quoted, root := findRoot(config)
	if root != "" && bytes.HasPrefix(config, []byte(files.Mark)) &&
		bytes.Contains(config, []byte(rootKey+quoted)) && quoted[0] == '"' {
		return root, true
	}
	return path.Clean(cmp.Or(root, "/var/lib/containerd")), false
}

// findRoot returns the value of the key "root" in the TOML configuration of containerd or CRI-O, both with its quotes,
// as it is written, and without them. Both results are empty if the key is missing.
func findRoot(config []byte) (quoted, root string) {
	for line := range strings.Lines(string(config)) {
		key, value, _ := strings.Cut(line, "=")
		key = strings.Trim(key, " \t\r\n\"'")
		value = strings.TrimSpace(value)
		// containerd has the key before the first section, and CRI-O in [crio]. Other sections have their own roots.
		if strings.HasPrefix(key, "[") && key != "[crio]" {
			break
		}
		if key != "root" {
			continue
		}
		if literal, found := strings.CutPrefix(value, "'"); found { // TOML's literal strings have no escapes
			root, _, _ = strings.Cut(literal, "'")
			return "'" + root + "'", root
		}

		quoted, _ = strconv.QuotedPrefix(value)
		root, _ = strconv.Unquote(quoted)
		return quoted, root
	}
	return "", ""
}
