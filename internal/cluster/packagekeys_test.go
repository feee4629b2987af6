package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestPackageKeys(t *testing.T) {
	const public, private = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n", "-----BEGIN PGP PRIVATE KEY BLOCK-----\n"
	for content, valid := range map[string]bool{public: true, public + private: false, "\x99\x01": false} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "key"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		keys, err := readPackageKeys(dir, v1alpha1.PackageManagers{Dnf: v1alpha1.PackageManager{Key: "key"}})
		if (err == nil) != valid || (keys["dnf"] == content) != valid {
			t.Errorf("%q is read as %q, %v", content, keys, err)
		}
	}
}
