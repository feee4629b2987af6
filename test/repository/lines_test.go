package repository

import (
	"go/scanner"
	"go/token"
	"strings"
	"testing"
)

// columns is the maximum line length for code and comments. A tab counts as four columns.
const columns = 120

// TestLinesEnd checks the length of lines. Lines with a long string are exempt, so that messages stay searchable.
func TestLinesEnd(t *testing.T) {
	for _, file := range trackedFiles(t, "*.go", ":!distro", ":!*/testdata/*", ":!internal/bundle/own/*/*") {
		b := readFile(t, file)
		strung := linesOfStrings(b)
		for i, line := range strings.Split(string(b), "\n") {
			if n := len([]rune(line)) + 3*strings.Count(line, "\t"); n > columns && !strung[i+1] {
				t.Errorf("%s:%d has %d columns; break it before %d", file, i+1, n, columns)
			}
		}
	}
}

// linesOfStrings returns the numbers of the lines that contain a long string literal.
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
