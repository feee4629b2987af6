package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func TestOwnRegistry(t *testing.T) {
	const (
		head = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: c\n" +
			"hosts: [{name: m, address: 10.0.0.1, roles: [control-plane, registry]}]\n"
		local = head + "registry: {users: [{username: a, passwordEnv: A}], "
		vip   = "endpoint: {kind: keepalived, address: 10.0.0.9}\n" + local
		users = "endpoint: {kind: keepalived, address: 10.0.0.9}\n" + head + "registry:\n  users:\n" +
			"  - {username: a, passwordEnv: A"
		second = users + "}\n  - {username: b, passwordEnv: B, "
		named  = "endpoint: {kind: external, address: lb.example}\n" + local
	)
	for file, want := range map[string]string{
		vip + "}": "at 10.0.0.9:5000, 4 mirrored",
		local + "address: r.example, port: 443, mirrorOf: []}": "at r.example, 0 mirrored",
		vip + "}\nruntime: {name: docker}":                     "1 mirrored",
		local + "}":                                            "kind local has no address",
		head:                                                   "registry.users",
		vip + "address: \"fd00::1\"}":                          "IPv6",
		vip + "address: registry}":                             "registry.address",
		named + "}":                                            "impersonate the API",
		named + "address: r.example}":                          "at r.example:5000",
		vip + "port: 0}":                                       "1 to 65535",
		vip + "port: 6443}":                                    "API servers",
		vip + "port: 2379}":                                    "is used by the registry",
		vip + "dataDir: /var/lib/etcd/x}":                      "a reset empties",
		vip + "dataDir: /srv/a b}":                             "registry.dataDir",
		vip + "mirrorOf: [a.io, a.io]}":                        "twice",
		vip + "pullCredentials: {username: a, passwordEnv: B}}": "twice",
		vip + "}\nregistries: [{host: \"10.0.0.9:5000\"}]":      "own registry",
		strings.Replace(vip, ", registry]", "]", 1) + "}":       "no host has the role registry",

		vip + "public: true}": "at 10.0.0.9:5000",
		vip + "public: true, pullCredentials: {username: b, passwordEnv: B}}": "needs no pullCredentials",

		users + ", projects: [shop]}":             "the first user is an administrator",
		users + ", admin: false}":                 "always an administrator",
		second + "projects: [shop, web-2]}":       "at 10.0.0.9:5000",
		second + "projects: []}":                  "at 10.0.0.9:5000",
		second + "projects: [shop], admin: true}": "either admin or projects",
		second + "projects: [shop/web]}":          "first part of a repository's name",
		second + "projects: ['*']}":               "first part of a repository's name",
		second + "projects: [library]}":           "official images",
		second + "projects: [shop, shop]}":        "twice",
	} {
		c, err := Parse("cluster.yaml", []byte(file))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("at %s, %d mirrored", c.Registry.Host(), len(c.Registry.MirrorOf))
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s\n%s; want %q", file, got, want)
		}
	}
}
