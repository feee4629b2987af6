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

// repository is where the documentation is, from here.
const repository = "../.."

// page is one of the documentation.
type page struct {
	markdown
	path string // from the repository: "docs/operating.md"
}

// pages are all of them.
func pages(t *testing.T) []page {
	t.Helper()
	files, err := filepath.Glob(repository + "/docs/*.md")
	if err != nil || len(files) < 5 {
		t.Fatalf("there are %d pages in docs, %v", len(files), err)
	}
	readmes, err := filepath.Glob(repository + "/README*.md")
	if err != nil {
		t.Fatal(err)
	}
	var list []page
	for _, file := range append(readmes, files...) {
		list = append(list, readPage(t, file))
	}
	return list
}

// allPages are also those for contributors, whose commands are not run.
func allPages(t *testing.T) []page {
	t.Helper()
	return append(pages(t), readPage(t, repository+"/CONTRIBUTING.md"), readPage(t, repository+"/CHANGELOG.md"),
		readPage(t, repository+"/SECURITY.md"))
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

// Links within the repository lead to files and headings that are there.
func TestLinksOfPages(t *testing.T) {
	all := allPages(t)
	for _, p := range all {
		links := p.links()
		for _, l := range p.prose {
			if whole := slices.DeleteFunc(slices.Clone(links), func(of markdownLine) bool {
				return of.line != l.line
			}); strings.Count(inlineCode.ReplaceAllString(l.text, ""), "](") != len(whole) {
				t.Errorf("%s:%d: a link does not stand in one line", p.path, l.line)
			}
		}
		for _, l := range links {
			if strings.Contains(l.text, "://") {
				if !strings.HasPrefix(l.text, "https://") {
					t.Errorf("%s:%d: %s is not read over https", p.path, l.line, l.text)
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
	for _, readme := range []string{"README.md", "README.zh.md"} {
		links := readPage(t, filepath.Join(repository, readme)).links()
		for _, p := range all {
			// A page and its translation lead to each other.
			topic := func(path string) string { return strings.Replace(path, ".zh.md", ".md", 1) }
			if strings.HasPrefix(p.path, "docs/") &&
				!slices.ContainsFunc(links, func(l markdownLine) bool { return topic(l.text) == topic(p.path) }) {
				t.Errorf("%s does not lead to %s", readme, p.path)
			}
		}
	}
}

// Prose ends at 120 columns. Headings and rows of tables cannot be broken, nor can a link that fills its line.
func TestPagesAreWrapped(t *testing.T) {
	unbreakable := regexp.MustCompile(`^(#|\||<!--| *!?\[[^\]]*\]\(\S+$)`)
	for _, p := range allPages(t) {
		if slices.Contains(notWrapped, p.path) {
			continue
		}
		for _, l := range p.prose {
			if n := utf8.RuneCountInString(l.text); n > 120 && !unbreakable.MatchString(l.text) {
				t.Errorf("%s:%d has %d columns; break it before 120", p.path, l.line, n)
			}
		}
	}
}

// notWrapped are the pages whose lines may be longer.
var notWrapped = []string{"docs/kubeadm-differences.md"}

// A line that somebody copies must not lead to another's machines.
func TestAddressesOfExamples(t *testing.T) {
	files, err := filepath.Glob(repository + "/docs/*/*.y*ml")
	if err != nil || len(files) < 5 {
		t.Fatalf("there are %d examples, %v", len(files), err)
	}
	for _, p := range pages(t) {
		if p.path != "docs/kubeadm-differences.md" { // it quotes what kubeadm wrote for hosts of a test
			files = append(files, filepath.Join(repository, p.path))
		}
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, address := range foreignAddresses(string(content)) {
			t.Errorf("%s has %s; take 192.0.2.0/24, 198.51.100.0/24 or 203.0.113.0/24", file, address)
		}
	}
}

// foreignAddresses are the IPv4 addresses, ranges and CIDRs of a text that might be somebody's.
func foreignAddresses(text string) []string {
	harmless := regexp.MustCompile(`^(192\.0\.2\.|198\.51\.100\.|203\.0\.113\.|` + // RFC 5737
		`127\.|0\.0\.0\.0|169\.254\.(0\.0|1\.1|20\.10)\b|` + // never leave a host
		`10\.244\.|10\.96\.|(172\.18|192\.168)\.0\.0/16|` + // Pod and Service CIDRs
		`10\.4[23]\.0\.0/16|10\.233\.(0|64)\.0/18)`) // those of RKE and Kubespray
	all := regexp.MustCompile(`\b(\d{1,3}\.){3}(\d+(/\d+)?|\\?\[\d+)`).FindAllString(text, -1)
	return slices.DeleteFunc(all, harmless.MatchString)
}

func TestForeignAddresses(t *testing.T) {
	got := foreignAddresses(`v1.37.3 192.0.2.[1-9] 10.244.0.0/16 admin@10.0.0.11 "10.0.1.[1-20]" 10.0.2.\[1-3\] ` +
		"192.168.0.0/16 192.168.0.1 169.254.20.10 169.254.20.100")
	want := []string{"10.0.0.11", "10.0.1.[1", `10.0.2.\[1`, "192.168.0.1", "169.254.20.100"}
	if !slices.Equal(got, want) {
		t.Errorf("foreign are %q, not %q", got, want)
	}
}

// The example clusters are valid as they stand, also in the lines that their end-to-end tests change, and the page
// leads to each.
func TestExampleClusters(t *testing.T) {
	files, err := filepath.Glob(repository + "/docs/examples/*.yaml")
	if err != nil || len(files) < 5 {
		t.Fatalf("there are %d examples, %v", len(files), err)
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
			t.Errorf("docs/examples.md does not lead to %s", name)
		}
	}
}

// A translation has readers run the same.
func TestTranslationsHaveTheSameCommands(t *testing.T) {
	of := func(p page) []string {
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
		want, got := of(readPage(t, filepath.Join(repository, original+".md"))), of(p)
		for i := range max(len(want), len(got)) {
			if i >= len(want) || i >= len(got) || want[i] != got[i] {
				t.Errorf("%s: its command %d is not that of %s.md: %q, not %q", p.path, i+1, original, at(got, i),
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

// The messages that the page about troubles quotes, as headings of the third level and in code that is called text, are
// ones that the program gives: each piece between … stands in a text of its source.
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
						source.WriteString(s) // texts that are joined by + stay joined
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
	for _, l := range p.prose {
		if message, is := strings.CutPrefix(l.text, "### "); is {
			quoted = append(quoted, markdownLine{l.line, message})
		}
	}
	for _, c := range p.fenced {
		for i, message := range strings.Split(strings.TrimSpace(c.text), "\n") {
			if c.language == "text" {
				quoted = append(quoted, markdownLine{c.line + i, message})
			}
		}
	}
	for _, message := range quoted {
		for piece := range strings.SplitSeq(message.text, "…") {
			if piece = strings.TrimSpace(piece); !strings.Contains(source.String(), piece) {
				t.Errorf("%s:%d: nothing in the program says %q", p.path, message.line, piece)
			}
		}
	}
	if len(quoted) < 100 {
		t.Errorf("only %d messages are quoted", len(quoted))
	}
}
