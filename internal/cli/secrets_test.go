package cli

import (
	"compress/gzip"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// failingSecrets has password commands that leave a line in the file "calls", and fail.
const failingSecrets = `registries:
- {host: a.example, credentials: {username: a, passwordCommand: [sh, -c, "echo registry >>calls; false"]}}
- {host: b.example, credentials: {username: b, passwordCommand: [sh, -c, "echo registry >>calls; false"]}}
backup:
  s3:
  - bucket: backups
    endpoint: https://s3.invalid
    credentials: {username: a, passwordCommand: [sh, -c, "echo store >>calls; false"]}
`

func TestCommandsReadOnlyTheSecretsThatTheyUse(t *testing.T) {
	const all, store = "registry\nstore\n", "store\n"
	for _, try := range []struct {
		line, calls string
		refused     bool
	}{
		{line: "status"}, {line: "logs c1 kubelet"}, {line: "kubeconfig"}, {line: "history"}, {line: "node list"},
		{line: "node cordon c1"}, {line: "backup now"}, {line: "reset --all --yes"},
		{line: "etcd recover --from c1 --yes --cluster prod"},
		{line: "backup list", calls: store},
		{line: "doctor", calls: all}, {line: "restore newest --yes --cluster prod", calls: all},
		{line: "plan", calls: all, refused: true}, {line: "apply --yes", calls: all, refused: true},
		{line: "node add w1 192.0.2.21 --apply --yes", calls: all, refused: true},
	} {
		t.Run(try.line, func(t *testing.T) {
			c := newMemoryCluster(t)
			c.editFile(t, "hosts:", failingSecrets+"hosts:")
			c.editFile(t, "hosts: [", "hosts:\n- ") // node add needs a list with one host per line
			c.editFile(t, "]}]", "]}")
			c.route("c1", nil)
			out, code := c.run(try.line)
			if calls, _ := os.ReadFile("calls"); string(calls) != try.calls {
				t.Errorf("ran the password commands %q, want %q:\n%s", calls, try.calls, out)
			}
			if dialed := strings.Contains(out, "no route to host"); dialed == try.refused ||
				(code == exitUsage) != try.refused {
				t.Errorf("exit code %d; want a refusal before connecting: %t\n%s", code, try.refused, out)
			}
		})
	}
}

func TestWithheldFileIsNeitherWrittenNorDrift(t *testing.T) {
	c := newMemoryCluster(t)
	const path = "/etc/login"
	for i, try := range []struct {
		content   string
		available bool
		line      string
		code      int
		want      string
	}{
		{"user:", false, "apply --yes", exitFailed, ""},
		{"user:password", true, "apply --yes", 0, "user:password"},
		{"user:", false, "plan --detailed-exitcode", 0, "user:password"},
		{"user:", false, "apply --yes", 0, "user:password"},
	} {
		c.steps = []plan.Step{{StepID: plan.StepID{Host: "c1", Name: "login"},
			Resources: []resource.Resource{files.NewFile(path, try.content).AsSecret(try.available)}}}
		out, code := c.run(try.line)
		if got, _ := resource.ReadIfExists(c.env, path); code != try.code || string(got) != try.want {
			t.Fatalf("step %d, %+v, exits with %d and leaves %q:\n%s", i, try, code, got, out)
		}
	}
}

func TestSupportBundleOmitsWhatItCannotRedact(t *testing.T) {
	for _, test := range []struct {
		name, secrets string
		wantLogs      bool
	}{
		{name: "no secrets", wantLogs: true},
		{name: "unavailable secrets", secrets: failingSecrets, wantLogs: false},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newMemoryCluster(t)
			c.mustRun(t, "apply --yes")
			c.route("c1", nil)
			c.editFile(t, "hosts:", test.secrets+"hosts:")

			out := c.mustRun(t, "support-bundle --out s.tar.gz")
			archive := readGzipFile(t, "s.tar.gz")
			for _, dir := range []string{"/runs/", "/hosts/c1/"} {
				if got := strings.Contains(archive, dir); got != test.wantLogs {
					t.Errorf("the archive has %s: %t; want %t. Output:\n%s", dir, got, test.wantLogs, out)
				}
			}
			wantWarning := !test.wantLogs
			if got := strings.Contains(out, "no logs or runs"); got != wantWarning {
				t.Errorf("support-bundle warns about omitted logs: %t; want %t. Output:\n%s", got, wantWarning, out)
			}
		})
	}
}

// readGzipFile returns the decompressed content of a file.
func readGzipFile(t *testing.T, path string) string {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	r, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestRestoreNeedsOnlyTheFilesOfStaticPods(t *testing.T) {
	for flags, want := range map[string]string{
		"": "no route to host",
		"apiServer: {extraArgs: {token-auth-file: /etc/s}}\n": "kube-apiserver on c1 needs /etc/s",
	} {
		t.Run(want, func(t *testing.T) {
			c := newMemoryCluster(t)
			c.editFile(t, "hosts:", flags+"files: [{source: missing, path: /etc/s, mode: '0600'}]\nhosts:")
			c.route("c1", nil)
			out, code := c.run("restore newest --yes --cluster prod")
			if !strings.Contains(out, want) || (code == exitUsage) != (flags != "") {
				t.Errorf("exit code %d:\n%s", code, out)
			}
		})
	}
}
