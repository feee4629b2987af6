package systemd

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// foreignFile is a drop-in or an environment file of a unit that Kubewright did not generate.
type foreignFile struct {
	path string
	// settings holds the lines that are not blank or comments. They may contain secrets.
	settings []string
}

// foreignFiles returns the drop-ins and environment files of a unit that hold settings, and that Kubewright did not
// generate. It skips files that it cannot read.
func foreignFiles(env *resource.Env, unit string) []foreignFile {
	unitFile := "/etc/systemd/system/" + unit
	paths := append([]string{unitFile}, dropInPaths(env, unit)...)
	unitFileCount := len(paths) // the loop appends the environment files that these name

	var list []foreignFile
	for i := 0; i < len(paths); i++ {
		content, _ := resource.ReadFile(env, paths[i])
		f := foreignFile{path: paths[i], settings: settingsOf(string(content))}
		for _, line := range f.settings {
			name, namesFile := strings.CutPrefix(line, "EnvironmentFile=")
			name = strings.TrimPrefix(name, "-") // "-" marks an optional file
			inUnitOrDropIn := i < unitFileCount  // an environment file cannot name further files
			if namesFile && inUnitOrDropIn && path.IsAbs(name) && !slices.Contains(paths, name) {
				paths = append(paths, name)
			}
		}
		if f.path != unitFile && len(f.settings) > 0 && !generated(f.path, string(content)) {
			list = append(list, f)
		}
	}
	return list
}

// dropInPaths returns the paths of a unit's drop-ins, except those that a drop-in of the same name overrides.
func dropInPaths(env *resource.Env, unit string) []string {
	var paths []string
	overridden := map[string]bool{}
	for _, dir := range []string{"/etc", "/run", "/usr/lib"} { // by precedence
		dir += "/systemd/system/" + unit + ".d"
		names, _ := env.Files.List(dir)
		for _, name := range names {
			if path.Ext(name) == ".conf" && !overridden[name] {
				overridden[name] = true
				paths = append(paths, dir+"/"+name)
			}
		}
	}
	return paths
}

func settingsOf(content string) []string {
	var settings []string
	for line := range strings.Lines(content) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' && line[0] != ';' {
			settings = append(settings, line)
		}
	}
	return settings
}

// generated reports whether Kubewright generates a file.
func generated(file, content string) bool {
	return strings.HasPrefix(content, "# Kubewright wrote") || strings.HasPrefix(file, "/etc/kubewright/") ||
		file == KubeadmDropIn || file == resource.KubeletFlags || path.Base(file) == MountsDropIn
}

var flagPattern = regexp.MustCompile(`--[a-zA-Z][\w.-]*\w`)

// maxFilesShown is the number of files that a message names.
const maxFilesShown = 5

// blame returns a condition that names the foreign files (those that Kubewright did not generate) that may make a unit
// fail. If the log mentions a flag that one of the files sets, the condition has the reason WrongFlag, and its peers
// are that flag and that file. Otherwise it has no reason, and its peers are all the files. The result certain is true
// if the log says that the program does not know the flag.
func blame(files []foreignFile, log []string) (c condition.Condition, certain bool) {
	for _, line := range slices.Backward(log) {
		for _, flag := range flagPattern.FindAllString(line, -1) {
			for _, f := range files {
				flagsInFile := flagPattern.FindAllString(strings.Join(f.settings, " "), -1)
				if slices.Contains(flagsInFile, flag) {
					c.Reason = condition.WrongFlag
					c.Message = flag + " is set in " + f.path
					return c.WithPeers(flag, f.path), strings.Contains(line, "unknown flag: "+flag)
				}
			}
		}
	}

	paths := lists.Map(files, func(f foreignFile) string { return f.path })
	if len(paths) > 0 {
		c.Message = "it also reads settings from " + words.Join(paths, maxFilesShown)
	}
	return c.WithPeers(paths...), false
}

// explainFailure returns the decisive lines of a failing unit's log, followed by the foreign files that may cause the
// failure. The result certain is true if the unit cannot start until the user edits such a file.
func explainFailure(env *resource.Env, unit string, log []string) (c condition.Condition, certain bool) {
	c, certain = blame(foreignFiles(env, unit), log)
	lines := strings.Join(log, " | ")
	c.Subject = unit
	c.Cause = condition.CauseOf(lines)
	if lines != "" && c.Message != "" {
		lines += "; "
	}
	return c.Prefixed(lines), certain
}
