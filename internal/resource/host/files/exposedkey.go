package files

import (
	"context"
	"errors"
	"io"
	"io/fs"

	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/resource"
)

// ExposedKeyRemedy tells the user how to decide the mode of a world-readable private key.
const ExposedKeyRemedy = `In its entry in files, set mode: "0600", and an owner if a user other than root reads it. ` +
	`To leave it world-readable, set mode: "0644"`

// ExposedKeyMessage describes a world-readable private key whose entry in the cluster file has no mode.
func ExposedKeyMessage(path string) string {
	return "every user of the host can read the private key in " + path +
		"; mode 0600 is held back, because it could cut off a running application"
}

// ExposedKeysReport finds world-readable private keys. Its result is a list of paths.
type ExposedKeysReport struct {
	// Paths lists the files to check.
	Paths []string `json:"paths"`
}

// ID is the same on every host.
func (ExposedKeysReport) ID() resource.ID { return resource.ID{Kind: "exposed-keys", Name: "files"} }

// Look returns the paths of the files that are world-readable and contain a private key.
func (r ExposedKeysReport) Look(_ context.Context, env *resource.Env) ([]string, error) {
	exposed := []string{}
	for _, path := range r.Paths {
		isExposed, err := isExposedKey(env, path)
		if err != nil {
			return nil, err
		}
		if isExposed {
			exposed = append(exposed, path)
		}
	}
	return exposed, nil
}

// maxKeySearch is the number of bytes at the start of a file that are searched for a private key. It equals the size
// limit of a user-supplied file.
const maxKeySearch = 4 << 20

// isExposedKey reports whether path is a world-readable regular file that contains a private key.
func isExposedKey(env *resource.Env, path string) (bool, error) {
	info, err := env.Files.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || info.Type != 0 || !worldReadable(info.Mode) {
		return false, err
	}

	file, err := env.Files.Open(path)
	if err != nil {
		return false, err
	}
	content, err := io.ReadAll(io.LimitReader(file, maxKeySearch))
	return redact.HasPrivateKey(content), errors.Join(err, file.Close())
}
