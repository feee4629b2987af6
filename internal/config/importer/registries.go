package importer

import (
	"fmt"
	"net/netip"
	"strings"
)

// registry returns the registries entry for host, which may be given as a URL.
func registry(f *field, host string, from *node) *field {
	host, _, _ = strings.Cut(strings.TrimPrefix(strings.TrimPrefix(host, "https://"), "http://"), "/")
	r := f.at("registries").child(host)
	r.at("host").set(host, from)
	return r
}

// logins returns an action that converts a list of registry credentials.
func logins(hostKey string) action {
	return func(f *field, n *node) {
		for _, item := range n.children() {
			if host, ok := item.get(hostKey).text(); ok {
				login(registry(f, host, item.get(hostKey)), item)
				apply(f, item, rule{"is_default", only("false", fromBundle)})
			} else {
				item.explain(NotCarried, "the registry name is missing or was not carried over: add the registry to "+
					"registries")
			}
		}
	}
}

// login converts the credentials of the registry r. The password is not copied; the cluster file refers to an
// environment variable instead.
func login(r *field, n *node) {
	apply(r, n, rule{"user username", to("credentials.username")})
	advice := "the registry's entry needs credentials with a username and passwordEnv"
	if credentials := r.at("credentials"); credentials.isSet() {
		advice = "Kubewright reads this one from the environment variable in credentials.passwordEnv"
		variable := "REGISTRY_PASSWORD_" + strings.NewReplacer(".", "_", "-", "_").Replace(
			strings.ToUpper(dnsName(r.name)))
		credentials.at("passwordEnv").set(variable)
		credentials.note = fmt.Sprintf("Set the environment variable %s to the registry's password when you run "+
			"Kubewright.", variable)
	}
	apply(r, n, rule{"password", notCarried("passwords are never copied: " + advice)})
}

func dockerHubMirrors(f *field, n *node) { to("mirrors")(registry(f, "docker.io", nil), n) }

// insecureRegistries converts Docker's list of registries that need no valid certificate, or no TLS at all.
func insecureRegistries(f *field, n *node) {
	for _, item := range n.items() {
		host, ok := item.text()
		if _, err := netip.ParsePrefix(host); err == nil {
			item.refuse("registries cannot be selected by CIDR: add each one to registries")
		} else if ok {
			r := registry(f, host, item)
			r.setAll("insecure=true", item)
			r.at("insecure").note = "Insecure registries are reached over HTTPS, without verifying the certificate. " +
				"With containerd or CRI-O, add mirrors: [http://HOST] to the entry of one that serves plain HTTP."
		}
	}
}

// upstreamImage matches the repositories that the source tools use by default.
var upstreamImage = lazyRegexp(`^((docker\.io|quay\.io)/)?` +
	`(rancher|weaveworks|noiro|k0sproject|kubesphere)(/|$)|` +
	`^(registry\.k8s\.io|k8s\.gcr\.io)(/|$)`)

// imageSource reports the keys that choose images. They matter only if they name a registry other than the tool's own.
func imageSource(f *field, n *node) {
	n.explain(NotCarried, fromBundle)
	if upstreamImage().MatchString(n.peek()) {
		n.outcome = NotNeeded
		n.reason = "images come from the Kubewright bundle"
	}
	for _, k := range n.children() {
		if upstreamImage().MatchString(k.peek()) {
			imageSource(f, k)
		}
	}
}
