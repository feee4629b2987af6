package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/resource"
)

// labeler sets the SELinux labels of the files that Local creates, which would otherwise inherit the label of their
// directory. A nil labeler does nothing.
type labeler struct {
	// attribute is the extended attribute that holds a label.
	attribute string
	// policyLabel returns the label that the policy defines for a path and file type, or "" if it defines none.
	policyLabel func(name string, fileType fs.FileMode) (string, error)
}

// hostLabeler returns the labeler for this host, or nil if SELinux is disabled.
func hostLabeler() *labeler {
	if _, err := os.Stat("/sys/fs/selinux/enforce"); err != nil {
		return nil
	}
	return &labeler{attribute: "security.selinux", policyLabel: matchpathcon}
}

// label sets the SELinux label of a new file, which is at the path created. name is its final path: either the same, or
// the one to which it is about to be renamed. A replacement gets the label of the file that it replaces, which the user
// may have chosen. Any other file gets the label that the policy defines, unless it can keep that of its directory.
func (l *labeler) label(created, name string, fileType fs.FileMode) error {
	if l == nil { // files are not labeled on this host
		return nil
	}

	var want string
	var err error
	old, statErr := os.Lstat(name)
	replacesSameType := created != name && statErr == nil && old.Mode().Type() == fileType
	if replacesSameType {
		want, err = l.read(name)
	}
	if want == "" && err == nil && !inheritsLabel(name) {
		want, err = l.policyLabel(name, fileType)
	}
	if want != "" && err == nil {
		err = l.write(created, want)
	}
	if err != nil {
		return fmt.Errorf("cannot set the SELinux label of %s: %w", name, err)
	}
	return nil
}

// inheritsLabel reports whether a new file can do without a policy lookup, which starts a process. Records have the
// label of their directory, and a HostImage labels its hundreds of files with one command.
func inheritsLabel(name string) bool {
	name = path.Clean(name)
	return strings.HasPrefix(name, resource.Dir+"/") || strings.HasPrefix(name, hostImagesDir+"/")
}

// maxLabel is the size limit of a label in bytes.
const maxLabel = 8 << 10

// read returns the label of a file, or "" if it has none. It does not follow symlinks.
func (l *labeler) read(name string) (string, error) {
	label := make([]byte, maxLabel)
	n, err := unix.Lgetxattr(name, l.attribute, label)
	if errors.Is(err, unix.ENODATA) || errors.Is(err, unix.EOPNOTSUPP) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return strings.TrimRight(string(label[:n]), "\x00"), nil
}

// write sets the label of a file, unless its file system has one label for all files, as NFS does.
func (l *labeler) write(name, label string) error {
	if current, err := l.read(name); err != nil || current == label {
		return err
	}
	// libselinux stores the terminating null byte too.
	if err := unix.Lsetxattr(name, l.attribute, []byte(label+"\x00"), 0); !errors.Is(err, unix.EOPNOTSUPP) {
		return err
	}
	return nil
}

// matchpathcon returns the SELinux label that the host's policy defines for a path. It returns "" if the policy defines
// none, or if the SELinux tools are not installed.
func matchpathcon(name string, fileType fs.FileMode) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	kind := map[fs.FileMode]string{0: "file", fs.ModeDir: "dir", fs.ModeSymlink: "lnk_file"}[fileType]
	// -N prints the untranslated label, -n omits the path from the output, and -m gives the type of the file.
	cmd := exec.CommandContext(ctx, "/usr/sbin/matchpathcon", "-N", "-n", "-m", kind, path.Clean(name))
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	switch label := strings.TrimSpace(string(out)); {
	case errors.Is(err, fs.ErrNotExist), label == "<<none>>":
		return "", nil
	case err != nil:
		return "", fmt.Errorf("matchpathcon failed (%w): %s", err, resource.Output{Stderr: stderr.String()}.Last())
	default:
		return label, nil
	}
}
