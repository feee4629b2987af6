package controlplane

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
)

// otherEncryption says that what is encrypted, and how, stays as it was when the keys were made: API servers would have
// to learn it in stages, and all objects to be rewritten. That stops nobody, since nothing is lost by it. All control
// planes have one file, so the first that has it speaks for all.
func otherEncryption(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	e := c.Encryption
	for _, h := range c.With(v1alpha1.ControlPlane) {
		has, there := hosts[h.Name].Kubernetes.Settings[facts.EncryptionProvider]
		if !there {
			continue
		}
		resources := strings.Split(hosts[h.Name].Kubernetes.Settings[facts.EncryptedResources], ",")
		switch {
		case has == "":
			return []plan.Finding{{Host: h.Name, Blocks: true, Message: fmt.Sprintf("API servers cannot start by %s: "+
				"it is no EncryptionConfiguration that names resources and what encrypts them", encryptionFile),
				Remedy: "Restore the previous value. If the cluster never ran, reset all its hosts with \"kubewright " +
					"reset\", and apply again"}}
		case !slices.Contains([]string{v1alpha1.Secretbox, v1alpha1.AESGCM, v1alpha1.AESCBC}, has):
			return []plan.Finding{{Host: h.Name, Message: fmt.Sprintf("%s was written by hand, and stays as it is: "+
				"encryption in the cluster file changes nothing", encryptionFile)}}
		case has != e.Provider || !sameEntries(resources, e.Resources):
			return []plan.Finding{{Careful: true,
				Message: fmt.Sprintf("the changed encryption is not applied, which cannot be done yet once there are "+
					"keys: the cluster has %s (%s), and the file says %s",
					encryptionWords(has, resources), h.Name, encryptionWords(e.Provider, e.Resources)),
				Remedy: fmt.Sprintf("Say encryption: {provider: %s, resources: [%s]}. To change it now, do so by hand "+
					"first, in %s on all control planes, as \"Encrypting Confidential Data at Rest\" in Kubernetes' "+
					"documentation has it",
					has, quotedWildcards(resources), encryptionFile)}}
		}
		return nil
	}
	return nil
}

func encryptionWords(provider string, resources []string) string {
	return provider + " for " + strings.Join(resources, ", ")
}

// quotedWildcards are resources as YAML has to have them: a name that begins with * would be an alias.
func quotedWildcards(resources []string) string {
	var all []string
	for _, r := range resources {
		if strings.HasPrefix(r, "*") {
			r = `"` + r + `"`
		}
		all = append(all, r)
	}
	return strings.Join(all, ", ")
}

func sameEntries(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
