package files

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
)

// Labels are stored in a user attribute here, which needs neither root nor SELinux. TestVirtualSELinux uses a real
// policy.
func TestLabels(t *testing.T) {
	dir := t.TempDir()
	labels := &labeler{attribute: "user.label", policyLabel: func(name string, fileType fs.FileMode) (string, error) {
		switch base := filepath.Base(name); {
		case base == "none":
			return "", nil
		case strings.HasPrefix(base, "broken"):
			return "", errors.New("the policy is unreadable")
		case fileType.IsDir():
			return base + "_dir_t", nil
		default:
			return base + "_t", nil
		}
	}}
	l := Local{tree: hostTree{}, hostRoot: true, owners: &localOwners{}, labels: labels}
	a := resource.Attributes{Mode: 0o700, Owner: strconv.Itoa(os.Getuid()), Group: strconv.Itoa(os.Getgid())}
	write := func(name string) error { return l.Write(name, a, strings.NewReader("text")) }
	mkdir := func(name string) error { return l.Mkdir(name, a) }
	for _, c := range []struct {
		name, file string
		// chosen is the label that the user sets before the file is created a second time.
		chosen string
		create func(string) error
		want   string
	}{
		{"a new file gets the policy's label", "hosts", "", write, "hosts_t"},
		{"a replaced file keeps its label", "fstab", "chosen_t", write, "chosen_t"},
		{"a new directory gets the policy's label", "cni", "", mkdir, "cni_dir_t"},
		{"an existing directory keeps its label", "data", "chosen_t", mkdir, "chosen_t"},
		{"the policy defines no label", "none", "", write, ""},
	} {
		name := filepath.Join(dir, c.file)
		err := c.create(name)
		if c.chosen != "" {
			err = errors.Join(err, labels.write(name, c.chosen), c.create(name))
		}
		if got, readErr := labels.read(name); err != nil || readErr != nil || got != c.want {
			t.Errorf("%s: got %q, %v, %v; want %q", c.name, got, err, readErr, c.want)
		}
	}

	// A file that was left without its label would never get one.
	for file, create := range map[string]func(string) error{"broken-file": write, "broken-dir": mkdir,
		"broken-link": func(name string) error { return l.Link("hosts", name) }} {
		if err := create(filepath.Join(dir, file)); err == nil || !strings.Contains(err.Error(), "SELinux label") {
			t.Errorf("%s: got the error %v", file, err)
		}
	}
	if left, err := filepath.Glob(dir + "/*broken*"); err != nil || len(left) > 0 {
		t.Errorf("failures left %q, %v", left, err)
	}
}
