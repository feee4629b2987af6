package cluster

import (
	"context"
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
	// Err is the reason why the store must not be used, if one of its secrets was not read.
	Err error
}

// store reads the files and secrets that a store refers to. field is the store's path in the cluster file.
func (l *loader) store(ctx context.Context, field string, s v1alpha1.S3Store) Store {
	loaded := Store{S3Store: s, CAs: l.publicFile(field+".ca", s.CA, readCertificates)}
	secret := func(name string, source v1alpha1.Credentials) string {
		value := l.password(ctx, StoreKeys, field+"."+name, source)
		if value == "" {
			loaded.Err = fmt.Errorf("store %s: the secret of %s.%s is not available", s.Name, field, name)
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
	return loaded
}
