package rollback

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/decrypt"
	"github.com/kubewright/kubewright/internal/config/clusterfile"
	"github.com/kubewright/kubewright/internal/operation/namedfiles"
)

// unreviewed describes what the stored file would use on this workstation although the local file, which is in dir,
// does not. A compromised control plane could have added it.
func (r *Target) unreviewed(local *v1alpha1.Cluster, dir string) []string {
	reasons := slices.Concat(unreviewedValues(r.Spec, local), r.unreviewedFiles(local, dir))
	slices.Sort(reasons)
	return reasons
}

// unreviewedValues describes the commands, environment variables and host addresses that only the stored file has.
func unreviewedValues(stored, local *v1alpha1.Cluster) (reasons []string) {
	fieldsByValue := func(c *v1alpha1.Cluster) map[string]string {
		fields := clusterfile.SecretSources(c) // maps each value to the field that has it
		for _, h := range c.Hosts {
			fields["host "+h.Address] = "the address of " + h.Name
		}
		return fields
	}

	reviewed := fieldsByValue(local)
	for value, field := range fieldsByValue(stored) {
		if reviewed[value] == "" {
			reasons = append(reasons, field+" needs your review, because the local cluster file lacks its value")
		}
	}
	return reasons
}

// unreviewedFiles describes the files that only the stored file names, unless the history already knows their content.
func (r *Target) unreviewedFiles(local *v1alpha1.Cluster, dir string) (reasons []string) {
	named := map[string]bool{}
	for _, f := range uploads(local) {
		named[cluster.Resolve(dir, f.Path)] = true
	}

	for _, f := range uploads(r.Spec) {
		if !named[cluster.Resolve(dir, f.Path)] && !r.recordedPlainText(f.Path, dir) {
			reasons = append(reasons,
				fmt.Sprintf("%s needs your review, because the local cluster file does not name %q", f.Field, f.Path))
		}
	}
	return reasons
}

// recordedPlainText reports whether the revision has a digest of the text that a file would send to the hosts. The
// digest of an encrypted file proves nothing, because that file may be public. changedFiles compares the digests.
func (r *Target) recordedPlainText(name, dir string) bool {
	if r.Inputs == nil || r.Inputs.Files[name] == "" {
		return false
	}
	path := cluster.Resolve(dir, name)
	content, _ := limited.ReadFile(path, cluster.MaxFile) // changedFiles reports a file that cannot be read
	_, encrypted, _ := decrypt.Decrypter{Decryption: r.Spec.Decryption}.Open(path, content)
	return !encrypted
}

// uploads returns the files that a cluster file names, except for the SSH keys, which stay on the workstation.
func uploads(c *v1alpha1.Cluster) []namedfiles.File {
	withoutLogins := *c
	withoutLogins.Hosts = nil
	return namedfiles.All(&withoutLogins)
}
