package main

import (
	"bytes"
	"compress/gzip"
	"os"
	"os/exec"
	"strings"
	"testing"
)

func readReference(t *testing.T) string {
	t.Helper()
	markdown, err := os.ReadFile("../../" + commandsPage)
	if err != nil {
		t.Fatal(err)
	}
	return string(markdown)
}

// Each word of each command's help reaches its page, as groff prints it.
func TestManPagesHoldTheWholeHelp(t *testing.T) {
	if err := exec.Command("groff", "-man", "-Tutf8", os.DevNull).Run(); err != nil {
		t.Skip("needs groff")
	}
	markdown := readReference(t)
	files, err := manPages(markdown, "1.2.3")
	if err != nil {
		t.Fatal(err)
	}
	printed := map[string]string{}
	for _, f := range files {
		printed[f.name] = format(t, f)
	}

	sections := referenceSection.FindAllStringSubmatch(markdown, -1)
	if want := strings.Count(markdown, "```text"); len(sections) != want {
		t.Fatalf("found %d of the reference's %d sections", len(sections), want)
	}
	for _, section := range sections[1:] { // the first has the shared flags
		words := strings.Fields(section[1])
		name := "man/man1/" + strings.Join(words[:min(2, len(words))], "-") + ".1.gz"
		help := strings.ReplaceAll(helpHeading.ReplaceAllString(section[2], ""), "…", "...")
		for word := range strings.FieldsSeq(help) {
			if !strings.Contains(printed[name], word) {
				t.Errorf("%s lacks %q from the help of %s", name, word, section[1])
			}
		}
	}
	if page := printed["man/man1/kubewright-apply.1.gz"]; !strings.Contains(page, "trust unknown host keys") {
		t.Errorf("the page of apply does not describe the shared flags:\n%s", page)
	}
}

// format returns a man page as plain text. A warning of groff fails the test.
func format(t *testing.T, page file) string {
	t.Helper()
	source, err := gzip.NewReader(bytes.NewReader(page.content))
	if err != nil {
		t.Fatal(err)
	}
	var warnings strings.Builder
	groff := exec.Command("groff", "-man", "-ww", "-Tutf8", "-P-cbou")
	groff.Stdin = source
	groff.Stderr = &warnings
	text, err := groff.Output()
	if err != nil || warnings.Len() > 0 {
		t.Errorf("groff on %s: %v\n%s", page.name, err, &warnings)
	}
	return string(text)
}
