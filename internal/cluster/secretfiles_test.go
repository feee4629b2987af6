package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

const sopsFile = "password: ENC[AES256_GCM,data:YQ==,iv:Yg==,tag:Yw==,type:str]\n"

// siteWith writes files into a new working directory, and parses a cluster file with further settings.
func siteWith(t *testing.T, settings string, files map[string]string) *v1alpha1.Cluster {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, content := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700),
			os.WriteFile(name, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}

	spec, err := v1alpha1.Parse("cluster.yaml", []byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: a\n"+
		"hosts: [{name: c1, address: 192.0.2.11, roles: [control-plane]}]\n"+settings))
	if err != nil {
		t.Fatal(err)
	}
	return spec
}

// loadErrors loads all inputs, and also returns the errors of manifests and charts.
func loadErrors(t *testing.T, spec *v1alpha1.Cluster) (*Cluster, error) {
	c, err := Load(t.Context(), spec, ".")
	for _, m := range c.Applications.Manifests {
		err = errors.Join(err, m.Err)
	}
	for _, chart := range c.Applications.Charts {
		err = errors.Join(err, chart.Err)
	}
	return c, err
}

// Settings that read the file s/values.yaml.
const (
	asValues   = "charts: [{name: c, chart: 'oci://r.example/a/c', version: 1.0.0, valuesFiles: [s/values.yaml]}]\n"
	asManifest = "manifests: [{name: m, path: s}]\n"
	asPassword = "registries: [{host: r.example, credentials: {username: u, passwordFile: s/values.yaml}}]\n"
	asFile     = "files: [{source: s/values.yaml, path: /etc/a, mode: 0600}]\n"
)

func TestCiphertextIsNeverUsed(t *testing.T) {
	for command, want := range map[string]string{
		"":                                      `add "decryption:`,
		"cat":                                   "still encrypted",
		"'true'":                                "printed nothing",
		"./none":                                "running ./none",
		"sh, -c, 'echo tulip; exit 3'":          "exit status 3",
		"sh, -c, 'head -c 17000000 </dev/zero'": "16 MiB",
	} {
		for _, use := range []string{asValues, asManifest, asPassword, asFile} {
			_, err := loadErrors(t, siteWith(t, use+"decryption: {command: ["+command+"]}",
				map[string]string{"s/values.yaml": sopsFile}))
			if got := fmt.Sprint(err); !strings.Contains(got, want) || !strings.Contains(got, "s/values.yaml: ") ||
				strings.Contains(got, "tulip") {
				t.Errorf("[%s] with %s: got %v, want %q", command, use, err, want)
			}
		}
	}
}

func TestWhereFilesMayBeEncrypted(t *testing.T) {
	const command = "decryption: {command: [echo]}\n"
	for settings, want := range map[string]string{
		command + "files: [{source: s/values.yaml, path: /etc/a, mode: 0644}]": "set mode: 0600",
		command + "audit: {policy: s/values.yaml}":                             "needs a plain file",
		command + "charts: [{name: c, chart: s}]":                              "list it in valuesFiles",
		asFile + "decryption: {skip: [s/values.yaml]}":                         "<nil>",
	} {
		_, err := loadErrors(t, siteWith(t, settings, map[string]string{"s/values.yaml": sopsFile, "s/Chart.yaml": ""}))
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", settings, err, want)
		}
	}
}

func TestDefaultModeDependsOnTheContent(t *testing.T) {
	const key = "-----BEGIN OPENSSH PRIVATE KEY-----\n"
	for _, test := range []struct {
		content, mode string
		want          os.FileMode
	}{
		{content: key, want: 0o600},
		{content: sopsFile, want: 0o600},
		{content: "-----BEGIN CERTIFICATE-----\n", want: 0o644},
		{content: key, mode: ", mode: 0640", want: 0o640},
	} {
		settings := "decryption: {command: [echo]}\nfiles: [{source: a.yaml, path: /etc/a" + test.mode + "}]"
		c, err := loadErrors(t, siteWith(t, settings, map[string]string{"a.yaml": test.content}))
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Files[0].Permissions(); got != test.want {
			t.Errorf("%q%s gets the mode %o; want %o", test.content, test.mode, got, test.want)
		}
	}
}

func TestFilesAreDecryptedOnceAndOnlyIfNeeded(t *testing.T) {
	spec := siteWith(t, asValues+asManifest+asPassword+asFile+"decryption: {command: [sh, decrypt], suffixes: [.age]}",
		map[string]string{"s/values.yaml": sopsFile, "s/b.age": "age", "decrypt": `name=${1##*/}; echo $name >>calls
echo "{apiVersion: v1, kind: Secret, metadata: {name: $name}, stringData: {a: $WORD}}"`})
	checked := CheckApplications(spec, ".", nil)
	_, _, err := Selection{}.Load(t.Context(), spec, ".")
	if err := errors.Join(err, checked.Manifests[0].Err, checked.Charts[0].Err); err != nil {
		t.Fatal(err)
	}

	t.Setenv("WORD", "tulip")
	c, err := loadErrors(t, spec)
	if calls, _ := os.ReadFile("calls"); err != nil || string(calls) != "values.yaml\nb.age\n" {
		t.Fatalf("decrypted %q: %v", calls, err)
	}
	a := c.Applications
	if got := fmt.Sprintf("%s %s %s %s", a.Charts[0].MergedValues, a.Manifests[0].Objects[0].JSON, c.Files[0].Content,
		c.Registries[0].Password); strings.Count(got, "tulip") != 4 {
		t.Errorf("loaded %s", got)
	}

	t.Setenv("WORD", "orchid")
	if other, _ := loadErrors(t, spec); other.Applications.Digest() != a.Digest() {
		t.Error("the digest in a saved plan depends on the plain text")
	}
	if err := os.WriteFile("s/values.yaml", []byte(sopsFile+"a: 1"), 0o600); err != nil {
		t.Fatal(err)
	}

	if other, _ := loadErrors(t, spec); other.Applications.Digest() == a.Digest() ||
		string(other.Applications.Charts[0].ValuesForDigest()) == string(a.Charts[0].ValuesForDigest()) {
		t.Error("the digest misses a change of the encrypted file")
	}
}
