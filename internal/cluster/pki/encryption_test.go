package pki

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	apiserver "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"sigs.k8s.io/yaml"
)

// The generated configuration must parse with the API server's own types, including wildcards.
func TestNewEncryption(t *testing.T) {
	secrets := map[string]bool{}
	for _, provider := range []string{"secretbox", "aesgcm", "aescbc"} {
		resources := []string{"*.*", "*.apps", "*.", "secrets"}
		content, err := NewEncryption(provider, "key1", resources)
		if err != nil {
			t.Fatal(err)
		}

		var c apiserver.EncryptionConfiguration
		if err := yaml.UnmarshalStrict(content, &c); err != nil {
			t.Fatalf("%s: %v", provider, err)
		}
		if c.APIVersion != "apiserver.config.k8s.io/v1" || c.Kind != "EncryptionConfiguration" ||
			len(c.Resources) != 1 || !slices.Equal(c.Resources[0].Resources, resources) ||
			len(c.Resources[0].Providers) != 2 {
			t.Fatalf("NewEncryption(%q) = %+v; want one entry for %q with two providers", provider, c, resources)
		}

		first := c.Resources[0].Providers[0]
		second := c.Resources[0].Providers[1]
		var keys []apiserver.Key
		switch {
		case provider == "secretbox" && first.Secretbox != nil:
			keys = first.Secretbox.Keys
		case provider == "aesgcm" && first.AESGCM != nil:
			keys = first.AESGCM.Keys
		case provider == "aescbc" && first.AESCBC != nil:
			keys = first.AESCBC.Keys
		}

		if len(keys) != 1 || second.Identity == nil {
			t.Fatalf("%s: providers are %+v", provider, c.Resources[0].Providers)
		}

		if b, err := base64.StdEncoding.DecodeString(keys[0].Secret); err != nil || len(b) != 32 ||
			secrets[keys[0].Secret] {
			t.Errorf("%s: the key has %d bytes or is a duplicate (%v)", provider, len(b), err)
		}
		secrets[keys[0].Secret] = true
		if p, r, err := Encryption(content); p != provider || !slices.Equal(r, resources) || err != nil {
			t.Errorf("%s: Encryption returned %s, %q, %v", provider, p, r, err)
		}
	}
}

// Encryption also parses configurations from other sources, and its errors never contain a key.
func TestEncryption(t *testing.T) {
	const begin, secretbox = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n",
		"  providers:\n  - secretbox:\n      keys:\n      - name: key1\n        secret: tiger\n  - identity: {}\n"
	for _, c := range []struct {
		name, content, provider string
		resources               []string
		says                    string
	}{
		{"written by the first release", begin + "resources:\n- resources:\n  - secrets\n  - configmaps\n" + secretbox,
			"secretbox", []string{"secrets", "configmaps"}, ""},
		{"written by the first release, with a wildcard", begin + "resources:\n- resources:\n  - *.*\n" + secretbox, "", nil,
			"not a valid EncryptionConfiguration"},
		{"KMS provider", begin + "resources:\n- resources: [secrets]\n  providers: [{kms: {name: vault}}, " +
			"{identity: {}}]\n", "kms", []string{"secrets"}, ""},
		{"several", begin + "resources:\n- resources: [secrets]\n" + secretbox +
			"- resources: [events]\n  providers: [{identity: {}}]\n", "several", []string{"secrets", "events"}, ""},
		{"a key in the wrong place", begin + "resources: tiger\n", "", nil, "not a valid EncryptionConfiguration"},
		{"nothing", "", "", nil, "no resources"},
		{"no providers", begin + "resources: [{resources: [secrets]}]\n", "", nil, "resources[0]"},
	} {
		provider, resources, err := Encryption([]byte(c.content))
		if provider != c.provider || !slices.Equal(resources, c.resources) || (err == nil) != (c.says == "") {
			t.Errorf("%s: Encryption() = %q, %q, %v; want %q, %q, error %q",
				c.name, provider, resources, err, c.provider, c.resources, c.says)
		}
		if err != nil && (!strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), "tiger")) {
			t.Errorf("%s: Encryption() = %v; want an error with %q and without the key", c.name, err, c.says)
		}
	}
}
