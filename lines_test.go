package kubewright_test

import (
	"go/scanner"
	"go/token"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// columns is where lines of code and comments end; a tab counts as four.
const columns = 120

// TestLinesEnd holds code to lines that are read without scrolling. A string may go beyond: what people see or search
// for stays in one piece.
func TestLinesEnd(t *testing.T) {
	out, err := exec.Command("git", "ls-files", "*.go", ":!distro", ":!*/testdata/*",
		":!internal/bundle/own/*/*").Output()
	if err != nil {
		t.Fatal(err)
	}
	files := strings.Fields(string(out))
	if len(files) < 100 {
		t.Fatalf("there are only %d files", len(files))
	}
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		strung := linesOfStrings(b)
		for i, line := range strings.Split(string(b), "\n") {
			if n := len([]rune(line)) + 3*strings.Count(line, "\t"); n > columns && !strung[i+1] {
				t.Errorf("%s:%d has %d columns; break it before %d", file, i+1, n, columns)
			}
		}
	}
}

// linesOfStrings are those with a string that is long itself.
func linesOfStrings(file []byte) map[int]bool {
	var s scanner.Scanner
	f := token.NewFileSet().AddFile("", -1, len(file))
	s.Init(f, file, nil, 0)
	lines := map[int]bool{}
	for {
		pos, tok, text := s.Scan()
		if tok == token.EOF {
			return lines
		}
		if tok != token.STRING || len(text) < 40 {
			continue
		}
		first := f.Line(pos)
		for i := range strings.Count(text, "\n") + 1 {
			lines[first+i] = true
		}
	}
}
