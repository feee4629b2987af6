package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/engine/agent/packed"
)

var update = flag.Bool("update", false, "rewrite the files in testdata")

// tinyExecutables returns two programs that embed one agent. The agent has a module that the programs lack.
func tinyExecutables() (programs, agents []executable) {
	build := func(name, goos, content string, deps ...*debug.Module) executable {
		return executable{name + "-" + goos, []byte(content), &debug.BuildInfo{
			GoVersion: "go1.26.8", Path: "example.com/m/cmd/" + name, Deps: deps,
			Main: debug.Module{Path: "example.com/m", Version: "v1.2.3"},
			Settings: []debug.BuildSetting{{Key: "GOOS", Value: goos}, {Key: "GOARCH", Value: "arm64"},
				{Key: "vcs.time", Value: "2026-01-02T03:04:05Z"}},
		}}
	}

	shared := &debug.Module{Path: "example.com/shared", Version: "v2.0.0+incompatible"}
	replaced := &debug.Module{Path: "example.com/old", Version: "v1.0.0",
		Replace: &debug.Module{Path: "example.com/agentonly", Version: "v1.0.1"}}
	header := packed.Describe("linux/arm64", []byte("agent")).Line()
	return []executable{build("kubewright", "darwin", "Mach-O"+header, shared),
			build("kubewright", "linux", "ELF"+header, shared)},
		[]executable{build("kubewright-agent", "linux", "agent", shared, replaced)}
}

func TestReleaseVersion(t *testing.T) {
	for module, want := range map[string]string{
		"v1.2.3":                             "1.2.3",
		"v1.2.3-rc.1":                        "1.2.3-rc.1",
		"v1.2.3+dirty":                       "1.2.3+dirty",
		"v0.0.0-20260102030405-012345678901": "0.0.0-snapshot.20260102030405.g012345678901",
		"v0.0.0-20260102030405-abcdef012345+dirty":  "0.0.0-snapshot.20260102030405.gabcdef012345+dirty",
		"v1.2.4-0.20260102030405-abcdef012345":      "1.2.4-0.snapshot.20260102030405.gabcdef012345",
		"v1.3.0-rc.1.0.20260102030405-abcdef012345": "1.3.0-rc.1.0.snapshot.20260102030405.gabcdef012345",
	} {
		if got := releaseVersion(module); got != want || !semver.IsValid("v"+got) {
			t.Errorf("releaseVersion(%s) = %s, want %s", module, got, want)
		}
	}
}

func TestInconsistentExecutables(t *testing.T) {
	for want, change := range map[string]func(programs, agents []executable){
		"kubewright-darwin has no version from Git": func(p, _ []executable) { p[0].info.Main.Version = "(devel)" },
		"kubewright-linux has version v1.2.2":       func(p, _ []executable) { p[1].info.Main.Version = "v1.2.2" },
		"kubewright-agent-linux has version v1.2.2": func(_, a []executable) { a[0].info.Main.Version = "v1.2.2" },
		"kubewright-linux does not embed":           func(p, _ []executable) { p[1].content = []byte("ELF") },
		"kubewright-darwin does not embed":          func(_, a []executable) { a[0].content = []byte("newer") },
	} {
		programs, agents := tinyExecutables()
		change(programs, agents)
		if _, err := newRelease(programs, agents); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("newRelease = %v, want %q", err, want)
		}
	}
}

func TestSBOM(t *testing.T) {
	r, err := newRelease(tinyExecutables())
	if err != nil {
		t.Fatal(err)
	}
	got, err := r.sbom()
	if err != nil {
		t.Fatal(err)
	}

	const golden = "testdata/sbom.cdx.json"
	if *update {
		if err := os.WriteFile(golden, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(golden); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the SBOM differs from %s (%v); run with -update and review the change:\n%s", golden, err, got)
	}
}

func TestArchive(t *testing.T) {
	const commands = "| [plan](#kubewright-plan) | Preview |\n\n## kubewright plan\n\n```text\nPreviews.\n```\n"
	shared, err := sharedFiles(fstest.MapFS{"LICENSE": {Data: []byte("terms")}, "README.md": {Data: []byte("hello")},
		commandsPage: {Data: []byte(commands)}}, "1.2.3")
	if err != nil {
		t.Fatal(err)
	}
	files := append([]file{programFile([]byte("program"))}, shared...)
	modified := time.Unix(1767323045, 0)
	data, err := archive(files, modified)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil || !plain.ModTime.IsZero() {
		t.Fatalf("the gzip header is invalid or has a time: %v", err)
	}

	var got []string
	for r := tar.NewReader(plain); ; {
		h, err := r.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(r)
		if err != nil || len(content) == 0 || h.Uid != 0 || h.Gid != 0 || !h.ModTime.Equal(modified) {
			t.Errorf("%+v has %d bytes, %v", h, len(content), err)
		}
		got = append(got, fmt.Sprintf("%o %s", h.Mode, h.Name))
	}

	if want := []string{"755 kubewright", "644 LICENSE", "644 README.md", "644 completions/kubewright.bash",
		"644 completions/kubewright.fish", "644 completions/kubewright.zsh", "644 man/man1/kubewright.1.gz",
		"644 man/man1/kubewright-plan.1.gz"}; !slices.Equal(got, want) {
		t.Errorf("the archive holds %q, want %q", got, want)
	}
}

func TestChecksums(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{"b": "", "a": "abc"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	const want = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad  a\n" +
		"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855  b\n"
	if got, err := checksums(dir); err != nil || got != want {
		t.Errorf("checksums = %q, %v; want %q", got, err, want)
	}
}
