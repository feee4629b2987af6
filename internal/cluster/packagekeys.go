package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// readPackageKeys reads the keys of package repositories, by package manager. They are sent to hosts as they are, so a
// private key is refused.
func readPackageKeys(dir string, managers v1alpha1.PackageManagers) (map[string]string, error) {
	keys, all := map[string]string{}, managers.ByName()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		file := all[name].Key
		if file == "" {
			continue
		}
		content, err := readFile(dir, file)
		keys[name] = string(content)
		if err == nil && (!strings.Contains(keys[name], "-----BEGIN PGP PUBLIC KEY BLOCK-----") ||
			strings.Contains(keys[name], "PRIVATE KEY")) {
			err = fmt.Errorf("%s is not an armored public key alone; \"gpg --export --armor\" writes one", file)
		}
		if err != nil {
			return nil, fmt.Errorf("hostPreparation.packageManagers.%s.key: %w", name, err)
		}
	}
	return keys, nil
}
