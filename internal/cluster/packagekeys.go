package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// readPackageKeys reads the signing keys of package repositories, by package manager. It rejects private keys, because
// the files are sent to hosts unchanged.
func readPackageKeys(dir string, managers v1alpha1.PackageManagers) (map[string]string, error) {
	keys := map[string]string{}
	all := managers.ByName()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		file := all[name].Key
		if file == "" {
			continue
		}
		content, err := readFile(dir, file)
		keys[name] = string(content)
		hasPublicKey := strings.Contains(keys[name], "-----BEGIN PGP PUBLIC KEY BLOCK-----")
		hasPrivateKey := strings.Contains(keys[name], "PRIVATE KEY")
		if err == nil && (!hasPublicKey || hasPrivateKey) {
			err = fmt.Errorf("%s must contain an armored public key and no private key; create it with \"gpg --export --armor\"", file)
		}
		if err != nil {
			return nil, fmt.Errorf("hostPreparation.packageManagers.%s.key: %w", name, err)
		}
	}
	return keys, nil
}
