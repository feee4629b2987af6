package application

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// ignoreRules holds the patterns of a .helmignore file. They have the meaning that Helm 4 gives them in pkg/ignore,
// which differs from Git's.
type ignoreRules []string

// readIgnoreRules returns the patterns in a file, which may be missing, after the default patterns.
func readIgnoreRules(f file) (ignoreRules, error) {
	// Helm itself would pack .git, and every commit would then upgrade the release.
	rules := ignoreRules{"templates/.?*", ".git"}
	if _, err := os.Lstat(f.path); errors.Is(err, fs.ErrNotExist) {
		return rules, nil
	}
	content, err := f.read()
	if err != nil {
		return nil, err
	}

	for i, line := range strings.Split(v1alpha1.Text(content), "\n") {
		rule := strings.TrimSpace(line)
		if rule == "" || strings.HasPrefix(rule, "#") {
			continue
		}
		if _, err := path.Match(rule, ""); err != nil || strings.Contains(rule, "**") {
			return nil, f.errorAt(i+1, "invalid pattern; Helm supports *, ? and [a-z], but not **")
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// ignores reports whether a path in the chart is excluded. A pattern that starts with ! excludes all paths that do not
// match it.
func (rules ignoreRules) ignores(relative string, isDir bool) bool {
	return slices.ContainsFunc(rules, func(rule string) bool {
		pattern, negated := strings.CutPrefix(rule, "!")
		pattern, onlyDirs := strings.CutSuffix(pattern, "/")
		name := relative
		if !strings.Contains(pattern, "/") {
			name = path.Base(relative)
		}
		return (matches(strings.TrimPrefix(pattern, "/"), name) && (isDir || !onlyDirs)) != negated
	})
}
