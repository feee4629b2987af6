package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// Store is an S3 store for backups, with its CA certificates and secrets loaded.
type Store struct {
	v1alpha1.S3Store
	// CAs holds the PEM certificates from the store's CA file.
	CAs []byte
	// SecretKey grants write access to the store, together with Token if the key is temporary. Both are secret.
	SecretKey, Token string
	// ProxyPassword is the password for the store's proxy. It is secret.
	ProxyPassword string
}

// loadStore reads the files and secrets that a store refers to. field is the store's path in the cluster file.
func loadStore(ctx context.Context, field string, s v1alpha1.S3Store, dir string) (Store, error) {
	loaded := Store{S3Store: s}
	var errs []error
	if s.CA != "" {
		var err error
		if loaded.CAs, err = readCertificates(dir, s.CA); err != nil {
			errs = append(errs, fmt.Errorf("%s.ca: %w", field, err))
		}
	}
	secret := func(name string, source v1alpha1.Credentials) string {
		value, err := password(ctx, source, dir)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s.%s: %w", field, name, err))
		}
		return value
	}
	if !s.InstanceRole {
		loaded.SecretKey = secret("credentials", s.Credentials)
	}
	if t := s.SessionToken; t != nil {
		loaded.Token = secret("sessionToken",
			v1alpha1.Credentials{PasswordFile: t.File, PasswordEnv: t.Env, PasswordCommand: t.Command})
	}
	if s.Proxy != nil && s.Proxy.Credentials != nil {
		loaded.ProxyPassword = secret("proxy.credentials", *s.Proxy.Credentials)
	}
	return loaded, errors.Join(errs...)
}
