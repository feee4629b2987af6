package cluster

import (
	"context"
	"fmt"
)

// userFiles reads the entries of files, at the top level and in pools.
func (l *loader) userFiles() {
	overrides := map[string][]File{}
	for prefix, p := range l.c.Scopes {
		for i, f := range p.Files {
			loaded := File{File: f, pool: p.Name}
			loaded.Unread = !l.read(UserFiles, func() (err error) {
				loaded.Content, err = l.secrets.userFile(loaded)
				return inField(fmt.Sprintf("%sfiles[%d].source", prefix, i), err)
			})
			l.c.Files = append(l.c.Files, loaded)
			if p.Name != "" {
				overrides[f.Path] = append(overrides[f.Path], loaded)
			}
		}
	}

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
	for prefix, p := range c.Scopes {
		failures := len(l.errs)
		if login := p.Runtime.Proxy.Credentials; login.Username != "" {
			c.ProxyPasswords[p.Name] = l.password(ctx, ProxyLogin, prefix+"runtime.proxy.credentials", login)
		}
		var err error
		if c.PackageKeys[p.Name], err = readPackageKeys(l.dir, p.HostPreparation.PackageManagers); err != nil {
			l.errs = append(l.errs, fmt.Errorf("%s%w", prefix, err))
		}
		if len(l.errs) > failures { // every pool that inherits the field would repeat the error
			return
		}
	}
}
