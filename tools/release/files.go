package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"time"

	"github.com/spf13/cobra"
)

// file is a file that users get with the program.
type file struct {
	name     string // path in archives
	deb, rpm string // path in each kind of package; "" if the package omits the file
	mode     int64
	content  []byte
}

func programFile(content []byte) file {
	return file{name: project, deb: "/usr/bin/kubewright", rpm: "/usr/bin/kubewright", mode: 0o755, content: content}
}

// sharedFiles returns the files that are the same for all platforms.
func sharedFiles(repository fs.FS, version string) ([]file, error) {
	licenseText, licenseErr := fs.ReadFile(repository, "LICENSE")
	readme, readmeErr := fs.ReadFile(repository, "README.md")
	commands, commandsErr := fs.ReadFile(repository, commandsPage)
	// Completion scripts query the program for candidates when they run, so an empty command with the right name can
	// generate them. This avoids running the real program, which may be built for another platform.
	root := &cobra.Command{Use: project}
	var bash, fish, zsh bytes.Buffer
	const withDescriptions = true
	if err := errors.Join(licenseErr, readmeErr, commandsErr, root.GenBashCompletionV2(&bash, withDescriptions),
		root.GenFishCompletion(&fish, withDescriptions), root.GenZshCompletion(&zsh)); err != nil {
		return nil, err
	}
	pages, err := manPages(string(commands), version)
	if err != nil {
		return nil, err
	}

	const (
		bashPath = "/usr/share/bash-completion/completions/kubewright"
		fishPath = "/usr/share/fish/vendor_completions.d/kubewright.fish"
	)
	return append([]file{
		{name: "LICENSE", deb: "/usr/share/doc/kubewright/copyright", rpm: "/usr/share/licenses/kubewright/LICENSE",
			mode: 0o644, content: licenseText},
		{name: "README.md", mode: 0o644, content: readme},
		{name: "completions/kubewright.bash", deb: bashPath, rpm: bashPath, mode: 0o644, content: bash.Bytes()},
		{name: "completions/kubewright.fish", deb: fishPath, rpm: fishPath, mode: 0o644, content: fish.Bytes()},
		{name: "completions/kubewright.zsh", deb: "/usr/share/zsh/vendor-completions/_kubewright",
			rpm: "/usr/share/zsh/site-functions/_kubewright", mode: 0o644, content: zsh.Bytes()},
	}, pages...), nil
}

// archive returns a .tar.gz file in which every file belongs to root and has the given modification time.
func archive(files []file, modified time.Time) ([]byte, error) {
	var out bytes.Buffer
	compressor := gzip.NewWriter(&out)
	w := tar.NewWriter(compressor)
	for _, f := range files {
		if err := w.WriteHeader(&tar.Header{Name: f.name, Mode: f.mode, Size: int64(len(f.content)), ModTime: modified,
			Uname: "root", Gname: "root", Format: tar.FormatUSTAR}); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.content); err != nil {
			return nil, err
		}
	}

	err := errors.Join(w.Close(), compressor.Close())
	return out.Bytes(), err
}
