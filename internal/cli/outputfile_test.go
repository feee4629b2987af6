package cli

import (
	"errors"
	"os"
	"strings"
	"testing"
)

var contentSamples = map[string]contentKind{
	"# prod\r\napiVersion: 'kubewright.dev/v1alpha1'\r\nhosts: [":          clusterFileContent,
	"\ufeffapiVersion: kubewright.dev/v1alpha1\n":                          clusterFileContent,
	`{"name":"a","apiVersion":"kubewright.dev/v1alpha1"}`:                  clusterFileContent,
	"\xff\xfek\x00i\x00n\x00d\x00:\x00C\x00l\x00u\x00s\x00t\x00e\x00r\x00": clusterFileContent,

	"# public key: age1\nAGE-SECRET-KEY-1ABC\n":                       keyContent,
	"-----BEGIN OPENSSH PRIVATE KEY-----\n":                           keyContent,
	"-----BEGIN CERTIFICATE-----\n\n-----BEGIN EC PRIVATE KEY-----\n": keyContent,
	"apiVersion: v1\nkind: Config\n":                                  kubeconfigContent,
	"age-encryption.org/v1\n\x00":                                     encryptedContent,

	"":                              otherContent,
	"-----BEGIN CERTIFICATE-----\n": otherContent,
	"kind: ClusterRole\n":           otherContent,
	"\x28\xb5\x2f\xfd\x00\n-----BEGIN PRIVATE KEY-----\n": otherContent,
}

func FuzzClassifyContent(f *testing.F) {
	for content := range contentSamples {
		f.Add(content)
	}
	f.Fuzz(func(t *testing.T, content string) {
		got := classifyContent([]byte(content))
		if want, known := contentSamples[content]; known && got != want {
			t.Errorf("%q is %q, want %q", content, got, want)
		}
	})
}

func TestNoCommandOverwritesAClusterFileOrAKey(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	c.mustRun(t, "backup key backup.key --file none.yaml")
	if err := errors.Join(os.Symlink(clusterFile, "link.yaml"),
		os.WriteFile("hosts.ini", []byte("[kube_control_plane]\nc1 ansible_host=192.0.2.11\n"), 0o600)); err != nil {
		t.Fatal(err)
	}

	for _, command := range []string{"bundle export v1.37.1 --out ", "bundle push --save-ca ", "plan --out ",
		"plan -o ", "kubeconfig --out ", "support-bundle --out ", "backup get --out ", "backup key ",
		"backup key --out ", "runs show --out ", "init 192.0.2.11 --out ", "import hosts.ini --out ",
		"dashboard --out ", "import hosts.ini ", "recover-config --last-healthy --out "} {
		for _, path := range []string{clusterFile, "link.yaml", "backup.key"} {
			before, _ := os.ReadFile(path)
			out, code := c.run(command + path)
			after, _ := os.ReadFile(path)
			if code == 0 ||
				string(after) != string(before) ||
				(!strings.Contains(out, "overwrite "+path) && !strings.Contains(out, path+" already exists")) {
				t.Fatalf("%s%s exits with %d:\n%s", command, path, code, out)
			}
		}
	}
}

func TestCommandsReplaceTheirEarlierOutput(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	for range 2 {
		for _, line := range []string{"bundle export v1.37.1 --out a", "plan --out b", "runs show --out c"} {
			c.mustRun(t, line)
		}
	}
	for content, kind := range contentSamples {
		if err := errors.Join(os.WriteFile("d", []byte(content), 0o600), checkOverwrite("d", kind)); err != nil {
			t.Error(err)
		}
	}
}

func TestEveryCommandRefusesAnOutputFileNamedLikeAFormat(t *testing.T) {
	t.Chdir(t.TempDir())
	lines := linesWithFlag(t, "out")
	for _, line := range lines {
		for _, format := range []string{"json", "yaml", "YAML", "wide", "jsonpath={.users}"} {
			err := checkLine(line + " --out " + format)
			if exitCode(err) != exitUsage || !strings.Contains(err.Error(), "write --out ./"+format) {
				t.Errorf("%s --out %s returned %v; want a usage error with the path to write", line, format, err)
			}
		}
		for _, file := range []string{"./json", "a.json", "-"} {
			if err := checkLine(line + " --out " + file); err != nil {
				t.Errorf("%s --out %s returned %v; want no error", line, file, err)
			}
		}
	}
}

func TestShorthandWritesNoFileNamedLikeAFormat(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	for _, step := range []struct {
		line, want string
		code       int
	}{
		{"plan -o yaml", "text, json or markdown", exitUsage},
		{"plan -o yaml --detailed-exitcode", "text, json or markdown", exitFailed},
		{"plan -o markdown", "#", 0},
		{"plan -o text", "", 0},
		{"recover-config --last-healthy -o json", "only one format", exitUsage},
		{"kubeconfig -o yaml", "write --out ./yaml", exitUsage},
	} {
		if out, code := c.run(step.line); code != step.code || !strings.Contains(out, step.want) {
			t.Errorf("%s exits with %d; want %d and %q:\n%s", step.line, code, step.code, step.want, out)
		}
	}
	if files, err := os.ReadDir("."); err != nil || len(files) != 1 {
		t.Errorf("the directory has %v, %v; want only the cluster file", files, err)
	}
}
