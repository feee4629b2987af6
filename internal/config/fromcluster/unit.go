package fromcluster

import (
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// unitDirs lists systemd's directories. A file hides those with the same name in earlier directories.
const unitDirs = "/lib /usr/lib /usr/local/lib /run /etc"

// packagingDirectives lists the directives in which packages differ from Kubewright's units without affecting Pods.
const packagingDirectives = "Description Documentation After Wants WantedBy Restart RestartSec StartLimitInterval " +
	"StartLimitIntervalSec CPUAccounting MemoryAccounting OOMScoreAdjust"

// maxOpenFiles is the default of hostPreparation.openFiles. Higher limits count as equal to it.
const maxOpenFiles = 1 << 20

// unit adds the flags, environment and directives of a systemd service, including its drop-ins.
func (r *reader) unit(name string) {
	directives := r.directives(name)
	env := map[string]string{}
	for _, assignment := range splitWords(strings.Join(directives["Environment"], " ")) {
		variable, value, _ := strings.Cut(assignment, "=")
		env[variable] = value
	}

	for _, file := range directives["EnvironmentFile"] {
		for _, a := range assignments(r.file(strings.TrimPrefix(file, "-"))) {
			env[a.name] = strings.Join(splitWords(a.value), " ")
		}
	}

	// A variable that ExecStart expands is compared through the flags. Only the others are settings of their own.
	unused := maps.Clone(env)
	command := splitWords(os.Expand(strings.Join(directives["ExecStart"], " "), func(variable string) string {
		delete(unused, variable)
		return env[variable]
	}))
	if len(command) > 0 {
		r.binaries[name] = command[0]
		r.addFlags(name, command[1:])
	}

	for variable, value := range unused {
		if value != "" { // Kubewright's units empty the proxy variables, which equals not setting them
			r.set(name, value, "Environment", variable)
		}
	}

	for directive, values := range directives {
		switch last := values[len(values)-1]; {
		// These were handled above, or do not affect Pods.
		case oneOf(directive, "Environment EnvironmentFile ExecStart "+packagingDirectives):
		case directive == "LimitNOFILE": // only the soft limit is compared
			soft, _, _ := strings.Cut(last, ":")
			limit, err := strconv.Atoi(soft)
			if err != nil { // infinity
				limit = maxOpenFiles
			}
			r.set(name, fmt.Sprintf("%d:%d", min(limit, maxOpenFiles), maxOpenFiles), directive)
		default:
			// Kubewright's containerd unit loads this module too, though perhaps from another path.
			values = slices.DeleteFunc(values, func(v string) bool { return strings.HasSuffix(v, "/modprobe overlay") })
			if len(values) > 0 {
				r.set(name, strings.Join(values, "; "), directive)
			}
		}
	}
}

// directives returns the values of each directive in a unit and its drop-ins. No list is empty.
func (r *reader) directives(unit string) map[string][]string {
	all := map[string][]string{}
	for _, file := range r.unitFiles(unit) {
		for _, a := range assignments(r.files[file]) {
			if a.name == "ExecStart" {
				r.startedBy[unit] = file
			}
			// In systemd, an empty value resets a directive, and a later limit replaces an earlier one.
			if a.value == "" || strings.HasPrefix(a.name, "Limit") {
				delete(all, a.name)
			}
			if a.value != "" {
				all[a.name] = append(all[a.name], a.value)
			}
		}
	}
	return all
}

// unitFiles returns the paths of a unit and its drop-ins in the order that systemd reads them. A file replaces one of
// the same name in an earlier directory.
func (r *reader) unitFiles(unit string) []string {
	byName := map[string]string{} // by the drop-in's name; the unit itself sorts first
	for dir := range strings.FieldsSeq(unitDirs) {
		file := path.Join(dir, "systemd/system", unit)
		if r.file(file) != "" {
			byName[""] = file
		}
		for _, dropIn := range r.glob(file + ".d/*.conf") {
			byName[path.Base(dropIn)] = dropIn
		}
	}

	var paths []string
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		paths = append(paths, byName[name])
	}
	return paths
}

type assignment struct{ name, value string }

// assignments parses the NAME=VALUE lines of a unit or environment file. It joins lines that end with a backslash.
func assignments(content string) (list []assignment) {
	pending := ""
	// The added empty line completes a last line that ends with a backslash.
	for line := range strings.Lines(content + "\n\n") {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") {
			continue
		}
		line, continues := strings.CutSuffix(line, `\`)
		pending += line + " "
		if continues {
			continue
		}
		if name, value, found := strings.Cut(pending, "="); found {
			list = append(list, assignment{strings.TrimSpace(name), strings.TrimSpace(value)})
		}
		pending = ""
	}
	return list
}

// splitWords splits text at spaces outside quotes, and removes the quotes.
func splitWords(text string) (list []string) {
	var word strings.Builder
	var quote rune
	flush := func() {
		if word.Len() > 0 {
			list = append(list, word.String())
		}
		word.Reset()
	}

	for _, c := range text {
		switch {
		case c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case quote == 0 && unicode.IsSpace(c):
			flush()
		default:
			word.WriteRune(c)
		}
	}
	flush()
	return list
}
