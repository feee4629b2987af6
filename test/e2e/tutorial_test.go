package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// tutorial holds the files and commands of a page of the manual.
type tutorial struct {
	// files holds the YAML blocks by the path in their first line, which is a comment.
	files map[string]string
	// sections holds the headings that have commands, in order.
	sections []tutorialSection
}

type tutorialSection struct {
	heading  string
	commands []tutorialCommand
}

type tutorialCommand struct {
	line string
	// prints holds the pieces of a text block that follows the command. The block is split at line ends and at "…".
	prints []string
}

// readTutorial reads a page of docs, with another subnet such as "198.18.0." in place of the example addresses.
func readTutorial(t *testing.T, page, subnet string) tutorial {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../../docs", page))
	noError(t, err)
	result := tutorial{files: map[string]string{}}
	block := regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$")
	for text := range strings.SplitSeq(strings.ReplaceAll(string(content), "192.0.2.", subnet), "\n## ") {
		var s tutorialSection
		s.heading, _, _ = strings.Cut(text, "\n")
		for _, match := range block.FindAllStringSubmatch(text, -1) {
			lines := strings.Split(strings.TrimSpace(match[2]), "\n")
			switch match[1] {
			case "yaml":
				result.files[strings.TrimPrefix(lines[0], "# ")] = match[2]
			case "sh":
				joined := strings.ReplaceAll(strings.TrimSpace(match[2]), "\\\n", "") // a backslash continues a line
				for line := range strings.SplitSeq(joined, "\n") {
					line, _, _ = strings.Cut(line, " # ")
					s.commands = append(s.commands, tutorialCommand{line: strings.TrimSpace(line)})
				}
			case "text":
				if len(s.commands) == 0 {
					t.Fatalf("%s: section %q has output without a command", page, s.heading)
				}
				last := &s.commands[len(s.commands)-1]
				for piece := range strings.SplitSeq(strings.Join(lines, "…"), "…") {
					last.prints = append(last.prints, strings.Join(strings.Fields(piece), " "))
				}
			}
		}

		if len(s.commands) > 0 {
			result.sections = append(result.sections, s)
		}
	}
	return result
}

// asReader returns an operator whose program is a shell. Like a reader of the manual, it has kubewright and kubectl
// in its PATH.
func (o operator) asReader(t *testing.T) operator {
	t.Helper()
	bin := t.TempDir()
	node := t.TempDir()
	must(t, kubewright, "bundle", "unpack", versions(t)[0], "programs", node)
	program, err := filepath.Abs(o.program)
	noError(t, err)
	noError(t, os.Symlink(program, filepath.Join(bin, "kubewright")))
	noError(t, os.Symlink(filepath.Join(node, "usr/local/bin/kubectl"), filepath.Join(bin, "kubectl")))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("no_proxy", "*") // the machines are local
	t.Setenv("NO_PROXY", "*")
	o.program = "sh"
	return o
}
