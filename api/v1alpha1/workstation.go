package v1alpha1

import (
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"strings"
)

// Workstation gives access to what a cluster file names on the computer that runs Kubewright. If it also has the
// method Open(path string) (fs.File, error), the first lines of scripts are checked.
type Workstation interface {
	// Stat describes a file. The path is absolute, relative to the cluster file, or starts with ~/.
	Stat(path string) (fs.FileInfo, error)
	// LookupEnv returns an environment variable, and reports whether it is set.
	LookupEnv(name string) (string, bool)
}

// reference is a field that names a file or an environment variable.
type reference struct{ field, name string }

// referenceField matches the paths of the fields that name a file or an environment variable.
var referenceField = lazyRegexp(`(\.(ca|certificate|passwordFile|passwordEnv|corefile|calico\.manifest)|` +
	`(ssh|external|authorities\.\w+|packageManagers\.\w+)\.key|(sessionToken|heartbeatURL)\.(file|env)|` +
	`^files\[\d+\]\.source|^audit\.policy)$`)

// noteReference records a string field if it is a reference, and makes its path relative to the cluster file.
func (d *document) noteReference(field string, value reflect.Value) {
	if value.String() == "" || !referenceField().MatchString(withoutPool(field)) {
		return
	}
	if !namesVariable(field) {
		value.SetString(d.localPath(field, value.String()))
	}
	d.references = append(d.references, reference{field, value.String()})
}

// secretField matches the paths at and below the fields that give the source of a secret.
var secretField = lazyRegexp(`\.(credentials|passwordFile|sessionToken|heartbeatURL)`)

// namesVariable reports whether a reference names an environment variable.
func namesVariable(field string) bool {
	return strings.HasSuffix(field, ".passwordEnv") || strings.HasSuffix(field, ".env")
}

// warnAboutReferences warns once about each missing file and environment variable. They are not errors, because a
// cluster file is often validated on a computer that does not have its secrets.
func (v *validation) warnAboutReferences(w Workstation) {
	if w == nil {
		return
	}

	checked := map[string]bool{}
	for _, r := range v.references {
		if checked[r.name] || v.hasProblem(r.field) {
			continue
		}

		checked[r.name] = true
		switch {
		// A user may have put the secret itself where the name of its variable or file belongs, so the first two
		// warnings do not quote the name.
		case namesVariable(r.field):
			if _, set := w.LookupEnv(r.name); !set {
				v.warn(r.field, "", "the environment variable is not set")
			}
		case secretField().MatchString(r.field):
			v.warnAboutFile(w, r, "the file")
		default:
			v.warnAboutFile(w, r, fmt.Sprintf("the file %q", r.name))
		}
	}
}

func (v *validation) warnAboutFile(w Workstation, r reference, subject string) {
	const want = "the path of a file, relative to the cluster file"
	switch info, err := w.Stat(r.name); {
	case errors.Is(err, fs.ErrNotExist):
		v.warn(r.field, want, subject+" does not exist")
	case err != nil:
		v.warn(r.field, want, subject+" is not accessible")
	case info.IsDir():
		v.warn(r.field, want, subject+" is a directory")
	}
}
