package repository

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// foreignTextReaders lists the files below internal/ that classify the messages of other programs, by program.
var foreignTextReaders = map[string][]string{
	"Kubernetes": {"client/backup/recover.go", "client/kube/capacity/pending.go", "client/kube/errors.go",
		"client/kube/explain.go", "client/kube/refusal.go", "client/kube/strict.go",
		"resource/kube/keyrotation/tokensecrets.go", "resource/probe/kubehealth/events.go",
		"resource/probe/kubehealth/pods.go",
		"resource/probe/kubehealth/webhooks.go", "resource/kube/kubenode/nodesreport.go",
		"resource/kube/objectset/problem.go"},
	"Helm": {"resource/kube/helm/command.go", "resource/kube/helm/drift.go", "resource/kube/helm/preview.go"},
	"container runtimes": {"resource/container/containerd/sample_linux.go", "resource/container/corruption.go",
		"resource/probe/kubehealth/starts.go"},
	"Go libraries": {"base/kubeyaml/documents.go", "bundle/pull/signature/root.go", "bundle/push/failure.go",
		"client/ssh/login.go", "client/ssh/trust.go", "cluster/kustomize/build.go", "config/importer/read.go",
		"resource/host/credential/certificatesreport.go", "resource/kube/helm/objects.go", "api/v1alpha1/hints.go"},
	"compilers and shells": {"bundle/build/failure.go", "engine/agent/launch.go"},
	"systemd":              {"host/gather/facts_proxy.go"},
	"Healthchecks":         {"client/backup/heartbeat.go"},
	"several":              {"cluster/condition/cause.go", "resource/distincterrors.go", "resource/relevantlines.go"},
}

// productSyntax parses the product's files, except for foreignTextReaders.
func productSyntax(t *testing.T, positions *token.FileSet) (files []*ast.File) {
	t.Helper()
	names := trackedFiles(t, "api/*.go", "cmd/*.go", "internal/*.go", ":!*_test.go", ":!*test/*", ":!*/testdata/*",
		":!internal/bundle/own")
	for _, readers := range foreignTextReaders {
		names = slices.DeleteFunc(names,
			func(name string) bool { return slices.Contains(readers, strings.TrimPrefix(name, "internal/")) })
	}

	for _, name := range names {
		f, err := parser.ParseFile(positions, name, readFile(t, name), parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	return files
}

// stringConstants holds the values of package-level strings, by "package.name".
type stringConstants map[string]string

func (c stringConstants) add(f *ast.File) {
	ast.Inspect(f, func(n ast.Node) bool {
		if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
			c[f.Name.Name+"."+spec.Names[0].Name] = c.textOf(f, spec.Values[0])
		}
		_, local := n.(*ast.BlockStmt)
		return !local
	})
}

// textOf returns the constant parts of a string expression.
func (c stringConstants) textOf(f *ast.File, e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value) // a number has no text
		return text
	case *ast.BinaryExpr:
		return c.textOf(f, e.X) + c.textOf(f, e.Y)
	case *ast.Ident:
		return c[f.Name.Name+"."+e.Name]
	}
	return c[types.ExprString(e)]
}

var (
	messageName = regexp.MustCompile(
		`\b(Error\(\)|[Mm]essage|[Ww]hy|[Rr]emedy|Unhealthy|Advice|Wrong|Loss|Blocked|Warning|Note|Old|New)\)?$`)
	stringSearch = regexp.MustCompile(`^strings\.(Contains|(Has|Cut|Trim)(Pre|Suf)fix|Cut|(Last)?Index)$`)
	regexpSearch = regexp.MustCompile(`\.(Match|Find|FindAll)String\w*$`)
	word         = regexp.MustCompile(`[A-Za-z]{3}`)
)

// matchesWording reports whether a node searches a message for fixed words, or compares it with them. Searching for a
// name, such as that of a host, does not depend on the wording.
func (c stringConstants) matchesWording(f *ast.File, n ast.Node) bool {
	isMessage := func(e ast.Expr) bool { return messageName.MatchString(types.ExprString(e)) }
	switch n := n.(type) {
	case *ast.CallExpr:
		if len(n.Args) == 0 || !isMessage(n.Args[0]) {
			return false
		}
		called := types.ExprString(n.Fun)
		return (regexpSearch.MatchString(called) && !strings.Contains(called, "QuoteMeta")) ||
			(stringSearch.MatchString(called) && word.MatchString(c.textOf(f, n.Args[1])))
	case *ast.BinaryExpr:
		if (n.Op != token.EQL && n.Op != token.NEQ) || !isMessage(n.X) {
			return false
		}
		// A variable called "why" may also hold a one-word code.
		text := c.textOf(f, n.Y)
		return word.MatchString(text) &&
			(strings.Contains(text, " ") || !strings.HasSuffix(types.ExprString(n.X), "why"))
	}
	return false
}

// TestNoCodeMatchesOwnMessages recognizes messages by the usual names of their fields and variables.
func TestNoCodeMatchesOwnMessages(t *testing.T) {
	positions := token.NewFileSet()
	constants := stringConstants{}
	files := productSyntax(t, positions)
	for _, f := range files {
		constants.add(f)
	}

	for _, f := range files {
		for n := range ast.Preorder(f) {
			if constants.matchesWording(f, n) {
				t.Errorf("%s depends on the wording of a message; use a condition.Reason or a typed error, or if "+
					"another program wrote the message, add the file to foreignTextReaders",
					positions.Position(n.Pos()))
			}
		}
	}
}

func TestMatchesOfWordingAreRecognized(t *testing.T) {
	for code, want := range map[string]bool{
		`strings.Contains(why, " did not respond within ")`: true,
		`strings.HasSuffix(f.Remedy, "; "+hint)`:            true,
		`pattern.MatchString(err.Error())`:                  true,
		`c.New == "active"`:                                 true,
		`n.Why != hint`:                                     true,
		`n.Why != ""`:                                       false,
		`strings.TrimPrefix(why, host+": ")`:                false,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", `package p; const hint = "see the log"; var _ = `+code, 0)
		if err != nil {
			t.Fatal(err)
		}

		constants := stringConstants{}
		got := false
		constants.add(f)
		for n := range ast.Preorder(f) {
			got = got || constants.matchesWording(f, n)
		}

		if got != want {
			t.Errorf("%s is reported: %t, want %t", code, got, want)
		}
	}
}

// condition.New classifies a whole message, so our own part of it must never look like another program's error.
func TestCausesMatchNoOwnText(t *testing.T) {
	positions := token.NewFileSet()
	for _, f := range productSyntax(t, positions) {
		for n := range ast.Preorder(f) {
			if text, ok := n.(*ast.BasicLit); ok && strings.Contains(text.Value, " ") {
				if cause := condition.CauseOf(text.Value); cause != "" {
					t.Errorf("%s would be classified as %s; reword it, or narrow that pattern",
						positions.Position(n.Pos()), cause)
				}
			}
		}
	}
}
