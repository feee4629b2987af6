// Command release turns the programs that "make release" built into archives, packages, an SBOM and checksums.
//
// Usage, in the root of the repository:
//
//	release -nfpm NFPM -out DIR -agent AGENT [-agent AGENT...] PROGRAM...
//
// The version, the time and the platforms come from Go's build information in the programs. The output depends on
// nothing else about this computer, so the same commit and Go version give the same bytes.
package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
)

const (
	project  = "kubewright"
	homepage = "https://github.com/kubewright/kubewright"
	license  = "Apache-2.0"
)

// options holds the command line.
type options struct {
	nfpm, out        string
	agents, programs []string
}

func main() {
	var o options
	flag.StringVar(&o.nfpm, "nfpm", "nfpm", "`path` of nFPM")
	flag.StringVar(&o.out, "out", "dist", "`directory` to create")
	flag.Func("agent", "`path` of an agent that every program embeds; repeat for each agent", func(path string) error {
		o.agents = append(o.agents, path)
		return nil
	})

	flag.Parse()
	o.programs = flag.Args()
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// run creates the directory o.out with the files of a release: the archives and packages of each program, the SBOM, and
// the checksums.
func run(o options) error {
	if len(o.agents) == 0 || len(o.programs) == 0 {
		return errors.New("at least one -agent and one program are required")
	}
	r, err := readRelease(o.programs, o.agents)
	if err != nil {
		return err
	}

	shared, err := sharedFiles(os.DirFS("."), r.version)
	if err != nil {
		return err
	}
	// The directory must be new, so that the checksums cover no file of an earlier release.
	if err := os.Mkdir(o.out, 0o755); err != nil {
		return err
	}

	for _, p := range r.programs {
		if err := r.writeDownloads(o, p, shared); err != nil {
			return fmt.Errorf("packaging %s: %w", p.path, err)
		}
	}

	sbom, err := r.sbom()
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(o.out, r.fileName(".cdx.json")), sbom, 0o644); err != nil {
		return err
	}

	// The checksums come last, so a directory without them is incomplete.
	sums, err := checksums(o.out)
	if err != nil {
		return err
	}
	fmt.Print(sums)
	return os.WriteFile(filepath.Join(o.out, "SHA256SUMS"), []byte(sums), 0o644)
}

// writeDownloads writes the archive of a program and, for Linux, its packages.
func (r release) writeDownloads(o options, p executable, shared []file) error {
	files := append([]file{programFile(p.content)}, shared...)
	base := filepath.Join(o.out, r.fileName("_"+p.goos()+"_"+p.goarch()))
	compressed, err := archive(files, r.time)
	if err != nil {
		return err
	}
	if err := os.WriteFile(base+".tar.gz", compressed, 0o644); err != nil {
		return err
	}
	if p.goos() != "linux" {
		return nil
	}
	return r.writePackages(o.nfpm, p.goarch(), files, base)
}

// checksums returns a line for each file in dir, sorted by name, in the format of sha256sum.
func checksums(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}

	var sums []byte
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return "", err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(content), entry.Name())
	}
	return string(sums), nil
}
