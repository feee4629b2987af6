package v1alpha1

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// checkRegistries validates the host, the mirror URLs and the credentials of each entry of registries.
func (v *validation) checkRegistries(list []Registry) {
	for i, registry := range list {
		at := fmt.Sprintf("registries[%d]", i)
		if !registryHost().MatchString(registry.Host) {
			v.wrongOrMissing(at+".host", withoutSecrets(registry.Host),
				"a registry host as it appears in image names, such as registry.example:5000")
		}
		sameHost := func(o Registry) bool { return o.Host == registry.Host && registry.Host != "" }
		if slices.ContainsFunc(list[:i], sameHost) {
			v.reject(at+".host", "", "%s is given twice", registry.Host)
		}

		for n, mirror := range registry.Mirrors {
			u, err := url.Parse(mirror)
			if err != nil || !isHTTPWithoutCredentials(u) || u.RawQuery != "" || u.Fragment != "" {
				v.reject(fmt.Sprintf("%s.mirrors[%d]", at, n),
					"https://host[:port][/path], or http://, without credentials", "%q is invalid",
					withoutSecrets(mirror))
			}
		}

		if c := registry.Credentials; c != nil {
			v.checkCredentials(at+".credentials", *c)
		}
	}
}

// withoutSecrets hides the parts of a URL that may contain a password: the user information and the query.
func withoutSecrets(address string) string {
	if before, after, found := strings.Cut(address, "?"); found {
		if strings.Contains(after, "@") {
			return "…" // the question mark may be part of a password, or the at sign part of the query
		}
		address = before + "?…"
	}
	if _, host, found := strings.CutLast(address, "@"); found {
		return "…@" + host
	}
	return address
}

// isSet reports whether any field of the credentials is set.
func (c Credentials) isSet() bool {
	return c.Username != "" || c.PasswordFile != "" || c.PasswordEnv != "" || len(c.PasswordCommand) > 0
}

// checkCredentials checks that credentials have a user name and exactly one source of the password.
func (v *validation) checkCredentials(field string, c Credentials) {
	if c.Username == "" {
		v.wrongOrMissing(field+".username", "", "a user name")
	}
	passwordSources := 0
	for _, set := range []bool{c.PasswordFile != "", c.PasswordEnv != "", len(c.PasswordCommand) > 0} {
		if set {
			passwordSources++
		}
	}

	if passwordSources != 1 {
		v.reject(field, "exactly one of passwordFile, passwordEnv and passwordCommand", "%d password sources are set",
			passwordSources)
	}
	v.matches(field+".passwordEnv", c.PasswordEnv, envName, "the name of an environment variable")
}
