package fromcluster

import (
	"crypto/x509"
	"encoding/pem"
	"maps"
	"path"
	"slices"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/probe/survey"
)

// reader turns the files of one host into settings. It omits those that have no effect, and those that belong to a
// version rather than to the user, such as images.
type reader struct {
	settings
	files   map[string]string
	details survey.Details
	// etcdAccess holds the credentials for an external etcd, by their fields in the cluster file.
	etcdAccess map[string]attachment
	// patterns and request record the files and details that the reader needs, whether or not it has them.
	patterns []string
	request  survey.DetailsReport
	// invalid lists the files that cannot be parsed. The parsers' errors could quote passwords.
	invalid []string
	// binaries holds the program that each unit starts, and startedBy the file that sets it.
	binaries, startedBy map[string]string
	// pauseFile is the containerd file that sets the pause image. mirrorFiles lists those whose registry.mirrors
	// conflict with a config_path.
	pauseFile   string
	mirrorFiles []string
}

// servingCertificates holds the area of each certificate whose names must be kept, by its path without the extension.
var servingCertificates = map[string]string{
	credential.PKIDir + "/apiserver": apiCertificate, credential.PKIDir + "/etcd/server": etcdCertificate,
}

// readSettings converts a host's files, given by path, into settings. The returned reader also lists the files and
// details that it asked for, so that the caller can fetch them and read again.
func readSettings(files map[string]string, details survey.Details) *reader {
	r := &reader{settings: settings{}, files: files, details: details, binaries: map[string]string{},
		startedBy: map[string]string{}}
	for _, program := range []string{etcd, apiServer, controllerManager, scheduler} {
		r.staticPod(program)
	}

	r.patterns = append(r.patterns, hostsPath, staticpod.Dir+"/[^.]*") // for the checks in surroundings.go
	r.kubelet()
	r.runtime()
	for name, area := range servingCertificates {
		// A host without an API server is a worker, on which such a certificate is only a leftover.
		if c := parseCertificate(r.file(name + ".crt")); c != nil && files[manifestPath(apiServer)] != "" {
			r.subjectNames(area, c.DNSNames, words.Strings(c.IPAddresses))
		}
	}
	return r
}

func (r *reader) subjectNames(area string, names, addresses []string) {
	for _, name := range slices.Concat(names, addresses) {
		r.set(area, "", name)
	}
}

// preparation adds the properties of a host that the default hostPreparation would change.
func (r *reader) preparation(swap, enforcing, ownHostname bool) {
	if swap {
		r.set(preparation, true, "swap")
	}
	if enforcing {
		r.set(preparation, "leave", "selinux")
	}
	if ownHostname {
		r.set(preparation, false, "hostname")
	}
}

// parseCertificate returns the first certificate in a PEM file, or nil.
func parseCertificate(content string) *x509.Certificate {
	block, _ := pem.Decode([]byte(content))
	if block == nil {
		return nil
	}
	c, _ := x509.ParseCertificate(block.Bytes) // a server with an invalid certificate is reported as unhealthy
	return c
}

// file returns the content of a file, or "" if it is missing.
func (r *reader) file(name string) string {
	if name == "" {
		return ""
	}
	r.patterns = lists.AppendNew(r.patterns, name)
	return r.files[path.Join("/", name)]
}

// glob returns the sorted paths that match a pattern.
func (r *reader) glob(pattern string) []string {
	r.patterns = lists.AppendNew(r.patterns, pattern)
	return lists.Filter(slices.Sorted(maps.Keys(r.files)), func(name string) bool {
		matches, _ := path.Match(path.Clean(pattern), name) // an invalid pattern matches nothing
		return matches
	})
}

// document decodes a file. A missing file has no fields.
func (r *reader) document(name string, unmarshal func([]byte, any) error) (fields map[string]any) {
	if content := r.file(name); content != "" && unmarshal([]byte(content), &fields) != nil {
		r.invalid = lists.AppendNew(r.invalid, name)
		return nil
	}
	return fields
}

func unmarshalYAML(content []byte, into any) error { return yaml.Unmarshal(content, into) }

// stringsIn returns the strings in a decoded list, or a single string as a list.
func stringsIn(value any) (list []string) {
	switch value := value.(type) {
	case string:
		return []string{value}
	case []any:
		for _, item := range value {
			list = append(list, stringsIn(item)...)
		}
	}
	return list
}
