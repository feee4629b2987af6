package container

import (
	"bytes"
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/settings"
)

// ConfigPath is the path of containerd's configuration file.
const ConfigPath = "/etc/containerd/config.toml"

// RootIn returns the root directory in a configuration of containerd or CRI-O, or containerd's default if none is set.
// It also reports whether Kubewright wrote the configuration and that setting.
func RootIn(config []byte) (root string, own bool) {
	_, root = findRoot(config)
	// Other installers drop the comment when they rewrite the file.
	isOwn := bytes.HasPrefix(config, []byte(files.Mark)) || settings.Containerd.IsKubewrights(config) ||
		settings.CRIO.IsKubewrights(config)
	if root != "" && isOwn {
		return root, true
	}
	return path.Clean(cmp.Or(root, "/var/lib/containerd")), false
}

// withRoot returns a configuration with another root directory. The configuration must already set one.
func withRoot(config []byte, root string) string {
	lines := slices.Collect(strings.Lines(string(config)))
	if index, old := findRoot(config); old != "" {
		lines[index] = "root = " + strconv.Quote(root) + "\n"
	}
	return strings.Join(lines, "")
}

// findRoot returns the value of the key "root" in the TOML configuration of containerd or CRI-O, and the index of its
// line. The value is empty if the key is missing. It reads single lines, so that it also works for a damaged file.
func findRoot(config []byte) (index int, root string) {
	for index, line := range slices.Collect(strings.Lines(string(config))) {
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
			return index, root
		}

		quoted, _ := strconv.QuotedPrefix(value)
		root, _ = strconv.Unquote(quoted)
		return index, root
	}
	return 0, ""
}
