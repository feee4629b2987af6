package controlplane

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// EncryptionByHand reports whether an encryption provider found on a host was configured manually, that is, whether the
// cluster file cannot select it.
func EncryptionByHand(provider string) bool {
	return !slices.Contains([]string{"", v1alpha1.Secretbox, v1alpha1.AESGCM, v1alpha1.AESCBC}, provider)
}

// GuardEncryption returns findings about the configuration of encryption at rest. All control plane nodes share one
// file, so it reports only the first node with a problem.
func GuardEncryption(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	for _, h := range c.With(v1alpha1.ControlPlane) {
		k := hosts[h.Name].Kubernetes
		provider, exists := k.Settings[facts.EncryptionProvider]
		switch {
		case !exists || k.Keys.Knows(encryptionFile, k.Shared[encryptionFile]):
			// The host has no such file, or has one that the key record lists.
		case provider == "":
			return []plan.Finding{{Host: h.Name, Severity: plan.Error,
				Message: fmt.Sprintf("API servers cannot start with %s: it is not an EncryptionConfiguration with "+
					"resources and providers", encryptionFile),
				Remedy: "Restore the previous content of the file. If the cluster has never run, reset all hosts " +
					"with \"kubewright reset\" and apply again"}}
		case EncryptionByHand(provider):
			return []plan.Finding{{Host: h.Name,
				Message: fmt.Sprintf("%s was written by hand and is left unchanged: the encryption section of the "+
					"cluster file has no effect", encryptionFile)}}
		}
	}

	if c.Encryption.Provider == v1alpha1.AESGCM {
		return []plan.Finding{{Message: "an aesgcm key is safe for only 200,000 writes, and writes are not counted",
			Remedy: "Set encryption: {provider: secretbox} and apply", Standing: plan.StandingNew}}
	}
	return nil
}
