package kubeconfig

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/resource"
)

// DefaultPath returns the path of the kubeconfig that kubectl uses. It resolves symlinks, so that replacing the file
// keeps the link.
func DefaultPath() string {
	path := clientcmd.NewDefaultPathOptions().GetDefaultFilename()
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}

// MergeWithFile returns the kubeconfig at path with the entries of another kubeconfig added. It does not write the
// file. formerCAs lists the digests of all CAs that the added cluster has ever had.
func MergeWithFile(path string, add *api.Config, formerCAs []string) (*api.Config, error) {
	existing, err := read(path)
	if err != nil {
		return nil, err
	}
	merged, err := merge(existing, add, formerCAs)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return merged, nil
}

// read reads a kubeconfig. It returns an empty one if the file does not exist.
func read(path string) (*api.Config, error) {
	content, err := limited.ReadFile(path, limited.Records)
	var existing *api.Config
	if err == nil {
		existing, err = clientcmd.Load(content)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return api.NewConfig(), nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot merge into %s, which is not a readable kubeconfig: %w", path, err)
	}
	return existing, nil
}

// merge returns a copy of the existing kubeconfig with the cluster, user and context of a new kubeconfig added, and
// makes that context current. Other entries are kept. formerCAs lists the digests of the CAs that the new cluster had
// before.
func merge(existing, add *api.Config, formerCAs []string) (*api.Config, error) {
	merged := existing.DeepCopy()
	for name, cluster := range add.Clusters {
		// Do not overwrite a different cluster that has the same name.
		if previous := merged.Clusters[name]; previous != nil && !sameCluster(previous.CertificateAuthorityData,
			cluster.CertificateAuthorityData, formerCAs) {
			return nil, fmt.Errorf(
				"a different cluster named %s already exists, at %s. If it is obsolete, remove it with "+
					"\"kubectl config delete-cluster %s\"; otherwise write a separate file with -o",
				name, previous.Server, name)
		}
		merged.Clusters[name] = cluster
	}

	maps.Copy(merged.AuthInfos, add.AuthInfos)
	for name, context := range add.Contexts {
		if previous := merged.Contexts[name]; previous != nil && context.Namespace == "" {
			context = context.DeepCopy()
			context.Namespace = previous.Namespace // Keep the namespace that the user chose for this context.
		}
		merged.Contexts[name] = context
	}
	merged.CurrentContext = add.CurrentContext
	return merged, nil
}

// sameCluster reports whether any CA in an existing kubeconfig is a current or former CA of the cluster.
func sameCluster(existingPEM, currentPEM []byte, formerCAs []string) bool {
	ours := append(pemDigests(currentPEM), formerCAs...)
	return slices.ContainsFunc(pemDigests(existingPEM), func(digest string) bool {
		return slices.Contains(ours,
			digest)
	})
}

func pemDigests(text []byte) []string {
	var digests []string
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		digests = append(digests, resource.DigestOf(block.Bytes))
	}
	return digests
}
