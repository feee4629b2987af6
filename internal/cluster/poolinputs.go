package cluster

import (
	"context"
	"fmt"
)

// userFiles loads the user-supplied files of the top level and of all pools into Cluster.Files, and validates those
// that configure the control plane. Errors are collected in the loader.
func (l *loader) userFiles() {
	overrides := map[string][]File{} // the files of pools, by path
	for prefix, pool := range l.c.Scopes {
		for i, f := range pool.Files {
			loaded := File{File: f, pool: pool.Name}
			// l.read skips the callback if the current command does not need user-supplied files.
			wasRead := l.read(UserFiles, func() (err error) {
				loaded, err = l.secrets.userFile(loaded)
				return inField(fmt.Sprintf("%sfiles[%d].source", prefix, i), err)
			})
			loaded.Unread = !wasRead
			l.c.Files = append(l.c.Files, loaded)
			if pool.Name != "" { // the top level has no name
				overrides[f.Path] = append(overrides[f.Path], loaded)
			}
		}
	}

	// A pool's file overrides the top-level file with the same path. Scopes yields the top level first, so a top-level
	// file has the same index in the cluster file and in the list of loaded files.
	topLevelFiles := l.c.Cluster.Files
	for i, f := range topLevelFiles {
		l.c.Files[i].overrides = overrides[f.Path]
	}
	l.errs = append(l.errs, l.c.checkFlagFiles())
}

// poolInputs reads the proxy password and the package keys of each pool, and stores them by pool name. The top level of
// the cluster file counts as a pool with the name "". It stops after the first pool with an error.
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
