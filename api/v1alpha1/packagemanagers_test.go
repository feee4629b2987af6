package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func TestPackageManagers(t *testing.T) {
	for entry, want := range map[string]string{
		"dnf: {packages: [NetworkManager, sg3_utils], source: host}":               "<nil>",
		"apt: {source: 'https://a.example/d', key: k, suite: noble main universe}": "<nil>",
		"zypper: {source: 'file:///mnt/dvd', key: k}":                              "<nil>",
		"apt: {packages: [sg3_utils]}":                                             "apt.packages[0]",
		"dnf: {packages: [--all]}":                                                 "dnf.packages[0]",
		"dnf: {packages: ['']}":                                                    "dnf.packages[0]",
		"dnf: {source: bundle}":                                                    "for apt only",
		"apt: {source: hosts}":                                                     "bundle, host, or a URL",
		"apt: {source: 'https://a.example'}":                                       "apt.key",
		"apt: {source: 'https://u:secret@a.example', key: k}":                      "credentials",
		"apt: {source: host, key: k}":                                              "only used with a URL",
		"apt: {source: 'https://a.example', key: k, suite: noble}":                 "with components",
		"dnf: {source: 'https://a.example', key: k, suite: a b}":                   "for apt",
	} {
		_, err := Parse("cluster.yaml", []byte(small+"hostPreparation: {packageManagers: {"+entry+"}}\n"))
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: %s; expected %q", entry, got, want)
		}
	}
}
