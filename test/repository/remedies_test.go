package repository

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// removalIsRequested lists the files below internal/ whose messages may start with a removal.
var removalIsRequested = []string{
	// The user has already removed the host from the cluster file, or runs reset.
	"config/clusterfile/clusterfile.go", "engine/inventory/inventory.go", "operation/reset.go",
	"operation/resetchecks.go",
	// The message offers an edit first, and the removal only for a cluster that has never run.
	"component/controlplane/encryption.go", "component/etcd/guard.go",
}

var (
	quotedCommand   = regexp.MustCompile(`"(?:kubewright|kubectl|journalctl|systemctl|crictl) [^"]*`)
	removingCommand = regexp.MustCompile(
		`^"(?:kubewright (?:node remove|reset)|kubectl delete node)\b|^"kubewright node .* --apply`)
)

// A user who is in a hurry runs the first command in a message, so that command must not remove a host.
func TestFirstCommandOfAMessageRemovesNoHost(t *testing.T) {
	positions := token.NewFileSet()
	names := trackedFiles(t, "cmd/*.go", "internal/*.go", ":!*_test.go", ":!*/testdata/*", ":!internal/cli")
	for _, name := range names {
		if slices.Contains(removalIsRequested, strings.TrimPrefix(name, "internal/")) {
			continue
		}
		file, err := parser.ParseFile(positions, name, readFile(t, name), parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		ast.Inspect(file, func(n ast.Node) bool {
			text, isText := concatenatedText(n)
			if first := quotedCommand.FindString(text); removingCommand.MatchString(first) {
				t.Errorf(`%s: the first command is %s"; offer one that diagnoses before it`,
					positions.Position(n.Pos()), first)
			}
			return !isText
		})
	}
}

// concatenatedText returns the text of a string literal, or of the literals in a concatenation.
func concatenatedText(n ast.Node) (text string, isText bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(n.Value)
		return text, err == nil
	case *ast.BinaryExpr:
		left, leftIsText := concatenatedText(n.X)
		right, rightIsText := concatenatedText(n.Y)
		return left + right, n.Op == token.ADD && (leftIsText || rightIsText)
	}
	return "", false
}
