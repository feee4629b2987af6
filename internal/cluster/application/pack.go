package application

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/decrypt"
)

// readArchive sets the validated archive of a chart that is a directory or an archive. skip holds the suffixes of the
// files that never count as encrypted (decryption.skip).
func (c *Chart) readArchive(f file, skip []string) error {
	info, err := os.Stat(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return f.errorf("no such file or directory; paths are relative to the cluster file. " +
			"For a chart from a repository, set repository and version")
	}

	isDirectory := err == nil && info.IsDir()
	var archive []byte
	if isDirectory {
		archive, err = pack(f, skip)
	} else {
		archive, err = f.read()
	}
	if err != nil {
		return err
	}
	if _, err := InspectChart(archive); err != nil {
		return f.wrap(err)
	}

	c.Archive = archive
	c.FromDirectory = isDirectory
	return nil
}

// pack returns a chart's directory as an archive that holds only the names and contents of its files. It obeys
// .helmignore. skip holds the suffixes of the files that never count as encrypted.
func pack(dir file, skip []string) ([]byte, error) {
	if _, err := os.Stat(dir.child(chartFile).path); errors.Is(err, fs.ErrNotExist) {
		return nil, dir.errorf("the directory has no %s; list plain Kubernetes objects in manifests", chartFile)
	}

	rules, err := readIgnoreRules(dir.child(".helmignore"))
	if err != nil {
		return nil, err
	}
	if rules.ignores(chartFile, false /* isDir */) {
		return nil, dir.child(".helmignore").errorf("a pattern excludes %s; remove it. In Helm, a pattern that "+
			"starts with ! excludes all other files", chartFile)
	}

	root, err := filepath.EvalSymlinks(dir.path)
	if err != nil {
		return nil, dir.wrap(err)
	}

	var archive bytes.Buffer
	gzipWriter := gzip.NewWriter(&archive)
	tarWriter := tar.NewWriter(gzipWriter)
	w := walker{root: dir}
	w.include = func(f file, relative string, isDir bool) (bool, error) {
		if rules.ignores(relative, isDir) {
			return false, nil
		}
		return true, checkInside(root, f) // a symbolic link must not lead out of the chart
	}

	w.visit = func(f file, relative string, content []byte) error {
		isDefaultValues := filepath.Base(relative) == defaultsFile
		if isDefaultValues && decrypt.IsSOPS(content) && !decrypt.HasSuffix(f.path, skip) {
			return f.errorf("a chart's defaults cannot be encrypted with SOPS; move the file out of the chart, " +
				"and list it in valuesFiles")
		}
		// Helm ignores the name of the top directory.
		err := tarWriter.WriteHeader(&tar.Header{Name: "chart/" + relative, Mode: 0o644, Size: int64(len(content))})
		if err == nil {
			_, err = tarWriter.Write(content)
		}
		return err
	}

	if err := w.walkRoot(); err != nil {
		return nil, err
	}
	if err := errors.Join(tarWriter.Close(), gzipWriter.Close()); err != nil {
		return nil, dir.wrap(err)
	}
	if limited.Size(archive.Len()) > maxFile {
		return nil, dir.errorf("the packed chart is larger than %s; exclude files in .helmignore", maxFile)
	}
	return archive.Bytes(), nil
}

// checkInside refuses a symbolic link that leaves the chart, through which a downloaded chart could copy any of the
// user's files into the cluster. root is the chart's path, without symbolic links.
func checkInside(root string, f file) error {
	target, err := filepath.EvalSymlinks(f.path)
	if err != nil {
		return f.wrap(err)
	}
	if relative, err := filepath.Rel(root, target); err != nil || !filepath.IsLocal(relative) {
		return f.errorf("the symbolic link leads out of the chart; copy its target, or list it in .helmignore")
	}
	return nil
}
