package cluster

import (
	"context"
	"fmt"
)

// userFiles loads the user-supplied files of the top level and of all pools into Cluster.Files, and validates those
// that configure the control plane. Errors are collected in the loader.
func (l *loader) userFiles() {
	overrides := map[string][]File{}
	for prefix, pool := range l.c.Scopes {
		for i, f := range pool.Files {
			loaded := File{File: f, pool: pool.Name}
			loaded.Unread = !l.read(UserFiles, func() (err error) {
				loaded.Content, err = l.secrets.userFile(loaded)
				return inField(fmt.Sprintf("%sfiles[%d].source", prefix, i), err)
			})
			l.c.Files = append(l.c.Files, loaded)
			if pool.Name != "" { // the top level has no name
				overrides[f.Path] = append(overrides[f.Path], loaded)
			}
		}
	}

	// A pool's file overrides the top-level file with the same path. Scopes yields the top level first, so its files
	// have the same indexes in both lists.
	for i, f := range l.c.Cluster.Files {
		l.c.Files[i].overrides = overrides[f.Path]
	}
	l.errs = append(l.errs, l.c.checkFlagFiles())
}

// poolInputs reads the proxy password and the package keys of each pool. Those of the top level have the name "".
func (l *loader) poolInputs(ctx context.Context) {
	c := l.c
	c.ProxyPasswords = map[string]string{}
	c.PackageKeys = map[string]map[string]string{}
	for prefix, pool := range c.Scopes {
		errsBefore := len(l.errs)
		if login := pool.Runtime.Proxy.Credentials; login.Username != "" {
			c.ProxyPasswords[pool.Name] = l.password(ctx, ProxyLogin, prefix+"runtime.proxy.credentials", login)
		}
		var err error
		if c.PackageKeys[pool.Name], err = readPackageKeys(l.dir, pool.HostPreparation.PackageManagers); err != nil {
			l.errs = append(l.errs, fmt.Errorf("%s%w", prefix, err))
		}
		if len(l.errs) > errsBefore { // every pool that inherits the field would repeat the error
			return
		}
	}
}
