package pki

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

func TestMergeEncryption(t *testing.T) {
	of := func(provider, resources string) []byte {
		content, err := NewEncryption(provider, "key", strings.Fields(resources))
		if err != nil || resources == "" {
			return nil
		}
		return content
	}

	for _, c := range []struct{ writes, reads, want string }{
		{"", "", ""},
		{"secrets", "secrets", "[secrets] w identity r "},
		{"", "secrets", "[secrets] identity r "},
		{"secrets", "", "[secrets] w identity "},
		{"secrets", "*.*", "[secrets] w identity r [*.*] identity r "},
		{"*.", "pods *.apps", "[pods] w identity r [*.] w identity [*.apps] identity r "},
		{"a.example.com", "*.example.com", "[a.example.com] w identity r [*.example.com] identity r "},
	} {
		content, err := MergeEncryption(of("w", c.writes), of("r", c.reads))
		var merged encryptionConfiguration
		if err := errors.Join(err, yaml.Unmarshal(content, &merged)); err != nil {
			t.Fatal(err)
		}

		got := ""
		for _, entry := range merged.Resources {
			got += fmt.Sprint(entry.Resources, " ")
			for _, p := range entry.Providers {
				got += slices.Collect(maps.Keys(p))[0] + " "
			}
		}

		if got != c.want {
			t.Errorf("MergeEncryption(writes %q, reads %q) = %q; want %q", c.writes, c.reads, got, c.want)
		}
	}
}
