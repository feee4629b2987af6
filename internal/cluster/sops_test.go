//go:build programs

package cluster

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
)

// TestRealSOPS needs sops and openssl on PATH.
func TestRealSOPS(t *testing.T) {
	plain := map[string]string{
		"s/values.yaml": "password: tulip\n", "login": "tulip\n", "a.env": "A=tulip\n", "a.ini": "[a]\nb = tulip\n",
		"m/a.yaml": "{apiVersion: v1, kind: Namespace, metadata: {name: a}}\n---\n" +
			"{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {a: tulip}}\n",
	}
	spec := siteWith(t, asValues+`manifests: [{name: m, path: m}]
registries: [{host: r.example, credentials: {username: u, passwordFile: login}}]
files: [{source: a.env, path: /etc/a, mode: 0600}, {source: a.ini, path: /etc/b, mode: 0600}]
certificates: {authorities: {kubernetes: {certificate: ca.crt, key: ca.key}}}
decryption: {command: [sops, -d]}`, plain)
	for _, name := range []string{"HOME", "TMPDIR", "XDG_CONFIG_HOME"} {
		t.Setenv(name, os.Getenv("PWD"))
	}
	newKey := func() (recipient string) {
		//lint:ignore SA1019 SOPS users have such keys.
		key, err := age.GenerateX25519Identity()
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv("SOPS_AGE_KEY", key.String())
		return key.Recipient().String()
	}
	t.Setenv("SOPS_AGE_RECIPIENTS", newKey())
	if out, err := exec.Command("sh", "-ec", `
openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.crt -subj /CN=ca -days 3650 \
  -addext keyUsage=critical,digitalSignature,keyCertSign
for f in s/values.yaml login a.env a.ini ca.key; do sops -e -i $f; done
sops -e -i --encrypted-regex '^(data|stringData)$' m/a.yaml`).CombinedOutput(); err != nil {
		t.Fatalf("encrypting the test files with sops: %v\n%s", err, out)
	}

	c, err := loadErrors(t, spec)
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprintf("%s %s %s %s", c.Applications.Charts[0].MergedValues,
		c.Applications.Manifests[0].Objects[1].JSON, c.Files[0].Content, c.Files[1].Content)
	if strings.Count(got, "tulip") != 4 || strings.Contains(got, "sops") || c.Registries[0].Password != "tulip" ||
		!strings.Contains(string(c.OwnCAs[rotation.Kubernetes].Key), "PRIVATE KEY") {
		t.Errorf("an input was not decrypted: %s", got)
	}
	if err := fs.WalkDir(os.DirFS("."), ".", func(name string, _ fs.DirEntry, err error) error {
		if b, _ := os.ReadFile(name); strings.Contains(string(b), "tulip") || strings.Contains(string(b), "PRIVATE") {
			t.Errorf("%s has plain text", name)
		}
		return err
	}); err != nil {
		t.Error(err)
	}

	newKey()
	if _, err := loadErrors(t, spec); strings.Count(fmt.Sprint(err), "decryption.command failed") != len(plain)+1 {
		t.Errorf("with a wrong key, want an error for each file: %v", err)
	}
	spec.Decryption.Command = nil
	if _, err := loadErrors(t, spec); strings.Count(fmt.Sprint(err), "encrypted with SOPS") != len(plain)+1 {
		t.Errorf("without a command, want an error for each file: %v", err)
	}
}
