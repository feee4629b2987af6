package repository

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// Without a reason that --allow accepts, only --force could override a finding that states a loss.
func TestOverridableFindingsHaveAnAllowableReason(t *testing.T) {
	setsLoss := regexp.MustCompile(`\bLoss(: | = (true|"[^"]))`)
	tree := os.DirFS(root)
	found := 0
	err := fs.WalkDir(tree, "internal", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") ||
			holdsTestHelpers(path.Dir(name)) {
			return err
		}

		source, err := fs.ReadFile(tree, name)
		for function := range strings.SplitSeq(string(source), "\nfunc ") {
			if !strings.Contains(function, "Loss") || !setsLoss.MatchString(function) {
				continue
			}
			found++
			named := func(r condition.Reason) bool { return strings.Contains(function, "condition."+string(r)) }
			if !slices.ContainsFunc(condition.Allowable(), named) {
				t.Errorf("%s sets Finding.Loss without a reason from condition.Allowable", name)
			}
		}
		return err
	})
	if err != nil || found == 0 {
		t.Errorf("found %d findings that state a loss: %v", found, err)
	}
}
