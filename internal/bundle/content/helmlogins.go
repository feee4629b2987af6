package content

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/docker/cli/cli/config"
	"github.com/google/go-containerregistry/pkg/authn"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// helmLogins is the keychain of the logins that "helm registry login" saves. The file has Docker's format, and may name
// credential helpers.
type helmLogins struct{}

// Resolve returns the login for a registry, or authn.Anonymous.
func (helmLogins) Resolve(target authn.Resource) (authn.Authenticator, error) {
	path := helmLoginsPath()
	content, err := limited.ReadFile(path, limited.Settings)
	if errors.Is(err, fs.ErrNotExist) {
		return authn.Anonymous, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading Helm's logins: %w", err)
	}
	file, err := config.LoadFromReader(bytes.NewReader(content))
	if err != nil {
		return nil, fmt.Errorf("parsing Helm's logins in %s: %w", path, err)
	}

	key := target.RegistryStr()
	if canonicalHost(key) == dockerHub {
		key = authn.DefaultAuthKey
	}
	saved, err := file.GetAuthConfig(key)
	if err != nil {
		return nil, fmt.Errorf("looking up Helm's login for %s in %s: %w", key, path, err)
	}
	login := authn.AuthConfig{Username: saved.Username, Password: saved.Password, IdentityToken: saved.IdentityToken,
		RegistryToken: saved.RegistryToken}
	if login == (authn.AuthConfig{}) {
		return authn.Anonymous, nil
	}
	return authn.FromConfig(login), nil
}

// helmLoginsPath returns the file that "helm env" shows as HELM_REGISTRY_CONFIG.
func helmLoginsPath() string {
	configs := filepath.Join(os.Getenv("HOME"), ".config")
	if runtime.GOOS == "darwin" {
		configs = filepath.Join(os.Getenv("HOME"), "Library", "Preferences")
	}
	helm := cmp.Or(os.Getenv("HELM_CONFIG_HOME"), filepath.Join(cmp.Or(os.Getenv("XDG_CONFIG_HOME"), configs), "helm"))
	return cmp.Or(os.Getenv("HELM_REGISTRY_CONFIG"), filepath.Join(helm, "registry", "config.json"))
}
