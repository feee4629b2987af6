package cli

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// repository is the path of the repository's root, relative to this package.
const repository = "../.."

// page is a Markdown file of the documentation.
type page struct {
	markdown
	path string // path is relative to the repository's root, such as "docs/speed.md".
}

// pages returns the READMEs and all pages in docs.
func pages(t *testing.T) []page {
	t.Helper()
	var list []page
	for _, pattern := range []string{"README*.md", "docs/*.md", "docs/*/*.md"} {
		files, err := filepath.Glob(filepath.Join(repository, pattern))
		if err != nil || len(files) < 2 {
			t.Fatalf("found %d pages matching %s: %v", len(files), pattern, err)
		}
		for _, file := range files {
			list = append(list, readPage(t, file))
		}
	}
	return list
}

// allPages returns the READMEs, the pages in docs, and the other top-level documents, whose example commands are not
// run.
func allPages(t *testing.T) []page {
	t.Helper()
	return append(pages(t), readPage(t, repository+"/CONTRIBUTING.md"), readPage(t, repository+"/CHANGELOG.md"),
		readPage(t, repository+"/UPDATING.md"), readPage(t, repository+"/SECURITY.md"))
}

func readPage(t *testing.T, file string) page {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	m, err := parseMarkdown(string(content))
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}

	path, err := filepath.Rel(repository, file)
	if err != nil {
		t.Fatal(err)
	}
	return page{m, path}
}

// Links within the repository point to existing files and headings.
func TestLinksOfPages(t *testing.T) {
	for _, p := range allPages(t) {
		links := p.links()
		for _, l := range p.prose {
			if whole := slices.DeleteFunc(slices.Clone(links), func(of markdownLine) bool {
				return of.line != l.line
			}); strings.Count(inlineCode.ReplaceAllString(l.text, ""), "](") != len(whole) {
				t.Errorf("%s:%d: a link is split across lines", p.path, l.line)
			}
		}

		for _, l := range links {
			if strings.Contains(l.text, "://") {
				if !strings.HasPrefix(l.text, "https://") {
					t.Errorf("%s:%d: %s does not use https", p.path, l.line, l.text)
				}
				continue
			}

			path, anchor, _ := strings.Cut(l.text, "#")
			file := filepath.Join(repository, p.path)
			if path != "" {
				file = filepath.Join(filepath.Dir(file), path)
			}
			if _, err := os.Stat(file); err != nil {
				t.Errorf("%s:%d: the link %s is broken: %v", p.path, l.line, l.text, err)
				continue
			}

			if anchor != "" && !slices.Contains(readPage(t, file).anchors(), anchor) {
				t.Errorf("%s:%d: %s has no heading #%s", p.path, l.line, path, anchor)
			}
		}
	}
}

// The documentation index links to every page. The English and Chinese READMEs link to that index and to the same
// pages.
func TestIndexOfPages(t *testing.T) {
	const index = "docs/README.md"
	linked := linkedFiles(readPage(t, filepath.Join(repository, index)))
	for _, p := range pages(t) {
		if strings.HasPrefix(p.path, "docs/") && p.path != index && !slices.Contains(linked, englishPath(p.path)) {
			t.Errorf("%s does not link to %s", index, p.path)
		}
	}

	english := linkedFiles(readPage(t, repository+"/README.md"))
	if !slices.Contains(english, index) {
		t.Errorf("README.md does not link to %s", index)
	}
	if chinese := linkedFiles(readPage(t, repository+"/README.zh.md")); !slices.Equal(chinese, english) {
		t.Errorf("README.zh.md links to\n%q\nbut README.md links to\n%q", chinese, english)
	}
}

// linkedFiles returns the sorted paths of the files that a page links to. A translation counts as its original.
func linkedFiles(p page) []string {
	var files []string
	for _, l := range p.links() {
		if path, _, _ := strings.Cut(l.text, "#"); path != "" && !strings.Contains(path, "://") {
			files = append(files, englishPath(filepath.Join(filepath.Dir(p.path), path)))
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// englishPath returns the path of a translated page's original, or else the path unchanged.
func englishPath(path string) string { return strings.Replace(path, ".zh.md", ".md", 1) }

// Only docs/testing.md and the developer pages may name test functions, and the named functions must exist.
func TestPagesNameExistingTests(t *testing.T) {
	var source strings.Builder
	if err := filepath.WalkDir(repository, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		content, err := os.ReadFile(path)
		source.Write(content)
		return err
	}); err != nil {
		t.Fatal(err)
	}

	testName := regexp.MustCompile(`\b(Test|Benchmark)[A-Z]\w+`)
	for _, p := range pages(t) {
		allowed := p.path == "docs/testing.md" || strings.HasPrefix(p.path, "docs/development/")
		for _, s := range p.spans() {
			for _, name := range testName.FindAllString(s.text, -1) {
				if !allowed {
					t.Errorf("%s:%d names %s; move the evidence to docs/testing.md", p.path, s.line, name)
				} else if !strings.Contains(source.String(), "\nfunc "+name+"(") {
					t.Errorf("%s:%d names %s, which does not exist", p.path, s.line, name)
				}
			}
		}
	}
}

// Prose is wrapped at 120 columns. Headings, table rows and lines with a single link are exempt.
func TestPagesAreWrapped(t *testing.T) {
	unbreakable := regexp.MustCompile(`^(#|\||<!--| *!?\[[^\]]*\]\(\S+$)`)
	for _, p := range allPages(t) {
		for _, l := range p.prose {
			if n := utf8.RuneCountInString(l.text); n > 120 && !unbreakable.MatchString(l.text) {
				t.Errorf("%s:%d has %d columns; break it before 120", p.path, l.line, n)
			}
		}
	}
}

// Examples use documentation addresses, so that a copied command cannot reach a real machine.
func TestAddressesOfExamples(t *testing.T) {
	files, err := filepath.Glob(repository + "/docs/*/*.y*ml")
	if err != nil || len(files) < 5 {
		t.Fatalf("found %d examples: %v", len(files), err)
	}

	for _, p := range pages(t) {
		// Skip two pages: the comparison with kubeadm quotes output from test hosts, and TestHelp already checks the
		// addresses in the command reference.
		if p.path != "docs/reference/kubeadm-differences.md" && p.path != commandsPage {
			files = append(files, filepath.Join(repository, p.path))
		}
	}

	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, address := range foreignAddresses(string(content)) {
			t.Errorf("%s contains %s; use 192.0.2.0/24, 198.51.100.0/24 or 203.0.113.0/24", file, address)
		}
	}
}

// foreignAddresses returns the IPv4 addresses, ranges and CIDRs in text that could belong to a real machine.
func foreignAddresses(text string) []string {
	// RFC 5737 documentation ranges
	harmless := regexp.MustCompile(`^(192\.0\.2\.|198\.51\.100\.|203\.0\.113\.|` +
		`127\.|0\.0\.0\.0|169\.254\.(0\.0|1\.1|20\.10)\b|` + // loopback, unspecified and link-local addresses
		`10\.244\.|10\.96\.|(172\.18|192\.168)\.0\.0/16|` + // Pod and Service CIDRs
		`10\.4[23]\.0\.0/16|10\.233\.(0|64)\.0/18)`) // default CIDRs of RKE and Kubespray
	all := regexp.MustCompile(`\b(\d{1,3}\.){3}(\d+(/\d+)?|\\?\[\d+)`).FindAllString(text, -1)
	return slices.DeleteFunc(all, harmless.MatchString)
}

func TestForeignAddresses(t *testing.T) {
	got := foreignAddresses(`v1.37.3 192.0.2.[1-9] 10.244.0.0/16 admin@10.0.0.11 "10.0.1.[1-20]" 10.0.2.\[1-3\] ` +
		"192.168.0.0/16 192.168.0.1 169.254.20.10 169.254.20.100")
	want := []string{"10.0.0.11", "10.0.1.[1", `10.0.2.\[1`, "192.168.0.1", "169.254.20.100"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The example clusters are valid, including the lines that their end-to-end tests replace. The examples page links to
// each of them.
func TestExampleClusters(t *testing.T) {
	files, err := filepath.Glob(repository + "/docs/examples/*.yaml")
	if err != nil || len(files) < 5 {
		t.Fatalf("found %d examples: %v", len(files), err)
	}

	links := readPage(t, repository+"/docs/examples.md").links()
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := v1alpha1.Parse(file, content); err != nil {
			t.Error(err)
		}
		name := "examples/" + filepath.Base(file)
		if !slices.ContainsFunc(links, func(l markdownLine) bool { return l.text == name }) {
			t.Errorf("docs/examples.md does not link to %s", name)
		}
	}
}

// The tutorial shows each file of its example directory exactly, and no other YAML.
func TestTutorialShowsItsFiles(t *testing.T) {
	const dir = repository + "/docs/examples/first-application/"
	var shown, stored []string
	for _, c := range readPage(t, repository+"/docs/first-application.md").fenced {
		if c.language == "yaml" {
			shown = append(shown, c.text)
		}
	}

	if err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		stored = append(stored, string(content))
		if !strings.HasPrefix(string(content), "# "+strings.TrimPrefix(path, dir)+"\n") {
			t.Errorf("%s does not start with a comment that names it", path)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}

	slices.Sort(shown)
	slices.Sort(stored)
	if !slices.Equal(shown, stored) {
		t.Errorf("the page shows\n%s\nbut %s has\n%s", strings.Join(shown, ""), dir, strings.Join(stored, ""))
	}

	content, err := os.ReadFile(dir + "cluster.yaml")
	if err == nil {
		_, err = v1alpha1.Parse("cluster.yaml", content)
	}
	if err != nil {
		t.Error(err)
	}
}

// A translation contains the same commands as its original.
func TestTranslationsHaveTheSameCommands(t *testing.T) {
	commandLines := func(p page) []string {
		var list []string
		for _, s := range p.scripts() {
			commands, err := shellCommands(s.text, s.line)
			if err != nil {
				t.Errorf("%s: %v", p.path, err)
			}
			for _, c := range commands {
				list = append(list, strings.Join(c.words, " "))
			}
		}
		return list
	}

	translations := 0
	for _, p := range pages(t) {
		original, translated := strings.CutSuffix(p.path, ".zh.md")
		if !translated {
			continue
		}

		translations++
		want := commandLines(readPage(t, filepath.Join(repository, original+".md")))
		got := commandLines(p)
		for i := range max(len(want), len(got)) {
			if i >= len(want) || i >= len(got) || want[i] != got[i] {
				t.Errorf("%s: command %d differs from %s.md: got %q, want %q", p.path, i+1, original, at(got, i),
					at(want, i))
				break
			}
		}
	}

	if translations == 0 {
		t.Error("there are no translations")
	}
}

func at(list []string, i int) string {
	if i < len(list) {
		return list[i]
	}
	return ""
}

// The troubleshooting page quotes real messages. Each line of a "text" code block is split at "…", and each part must
// occur in a string literal of the program.
func TestTroubleshootingQuotesMessages(t *testing.T) {
	var source strings.Builder
	for _, dir := range []string{"internal", "api"} {
		if err := filepath.WalkDir(filepath.Join(repository, dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			f, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
			if err != nil {
				return err
			}

			ast.Inspect(f, func(n ast.Node) bool {
				if l, ok := n.(*ast.BasicLit); ok && l.Kind == token.STRING {
					if s, err := strconv.Unquote(l.Value); err == nil {
						// Add no separator, so that a message split over several literals stays in one piece.
						source.WriteString(s)
					}
				}
				return true
			})
			source.WriteString("\n")
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}

	p := readPage(t, repository+"/docs/troubleshooting.md")
	var quoted []markdownLine
	for _, c := range p.fenced {
		for i, message := range strings.Split(strings.TrimSpace(c.text), "\n") {
			if c.language == "text" {
				quoted = append(quoted, markdownLine{c.line + i, message})
			}
		}
	}

	for _, message := range quoted {
		for piece := range strings.SplitSeq(message.text, "…") {
			piece = strings.TrimSpace(piece)
			if !strings.Contains(source.String(), piece) {
				t.Errorf("%s:%d: no message in the program contains %q", p.path, message.line, piece)
			}
		}
	}

	if len(quoted) < 50 {
		t.Errorf("only %d messages are quoted", len(quoted))
	}
}
