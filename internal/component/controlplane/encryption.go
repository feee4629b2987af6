package controlplane

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
)

// EncryptionByHand says whether the provider that a control plane reports is one that no cluster file can ask for.
func EncryptionByHand(provider string) bool {
	return !slices.Contains([]string{"", v1alpha1.Secretbox, v1alpha1.AESGCM, v1alpha1.AESCBC}, provider)
}

// GuardEncryption says what is wrong with the configuration of encryption. All control planes have one file, so the
// first that has it speaks for all.
func GuardEncryption(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	for _, h := range c.With(v1alpha1.ControlPlane) {
		k := hosts[h.Name].Kubernetes
		has, there := k.Settings[facts.EncryptionProvider]
		switch {
		case !there || k.Keys.Knows(encryptionFile, k.Shared[encryptionFile]):
		case has == "":
			return []plan.Finding{{Host: h.Name, Blocks: true, Message: fmt.Sprintf("API servers cannot start by %s: "+
				"it is no EncryptionConfiguration that names resources and what encrypts them", encryptionFile),
				Remedy: "Restore the previous value. If the cluster never ran, reset all its hosts with \"kubewright " +
					"reset\", and apply again"}}
		case EncryptionByHand(has):
			return []plan.Finding{{Host: h.Name, Message: fmt.Sprintf("%s was written by hand, and stays as it is: "+
				"encryption in the cluster file changes nothing", encryptionFile)}}
		}
	}
	if c.Encryption.Provider == v1alpha1.AESGCM {
		return []plan.Finding{{Message: "a key of aesgcm is safe for only 200,000 writes, and nothing counts them",
			Remedy: "Say encryption: {provider: secretbox}, and apply"}}
	}
	return nil
}
