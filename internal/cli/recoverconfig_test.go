package cli

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/operation"
)

func TestWhoIsAskedForTheClusterFile(t *testing.T) {
	for _, c := range []struct {
		from, name, address, user string
		port                      int
		wrong                     bool
	}{
		{from: "10.0.0.11", name: "10.0.0.11", address: "10.0.0.11"},
		{from: "admin@cp1.example.com:2222", name: "cp1.example.com", address: "cp1.example.com", user: "admin",
			port: 2222},
		{from: "root@[fd00::1]:22", name: "control-plane", address: "fd00::1", user: "root", port: 22},
		{from: "fd00::1", name: "control-plane", address: "fd00::1"},
		{from: "", wrong: true}, {from: "@10.0.0.1", wrong: true}, {from: "a@", wrong: true},
		{from: "10.0.0.1:x", wrong: true}, {from: "10.0.0.1:0", wrong: true}, {from: "a b", wrong: true},
	} {
		host, text, err := singleHostFile(c.from, "~/k")
		if c.wrong {
			if err == nil {
				t.Errorf("%q was accepted as host %s", c.from, host)
			}
			continue
		}
		if err != nil {
			t.Errorf("singleHostFile(%q) returned %v; want no error", c.from, err)
			continue
		}

		spec, err := v1alpha1.Parse("x", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if h := spec.Hosts[0]; host != c.name || h.Name != c.name || h.Address != c.address || h.SSH.User != c.user ||
			h.SSH.Port != c.port || h.SSH.Key != "~/k" {
			t.Errorf("singleHostFile(%q) = %s with %+v; want %+v and the key ~/k", c.from, host, h, c)
		}
	}
}

func TestRecoverConfigInVain(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	if out, err := runCLI("recover-config", "--from", "10.0.0.1", "--key", "no-such-key"); err == nil ||
		exitCode(err) != exitFailed || !strings.Contains(err.Error(), "key file no-such-key does not exist") {
		t.Errorf("recover-config with a missing key = %q, %v; want a failure that names the key file", out, err)
	}

	for _, args := range [][]string{{"--from", "a b"}, {"--from", "10.0.0.1", "more"}, {}, {"--last-healthy"},
		{"--last-healthy", "--from", "10.0.0.1", "more"}, {"--from", "10.0.0.1", "--revision", "0"},
		{"--from", "10.0.0.1", "--revision", "1", "--last-healthy"}} {
		if out, err := runCLI(append([]string{"recover-config"}, args...)...); err == nil ||
			exitCode(err) != exitUsage {
			t.Errorf("recover-config %q = %q, %v; want a usage error", args, out, err)
		}
	}

	if err := os.WriteFile("cluster.yaml", []byte("mine\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := runCLI("recover-config", "--from", "10.0.0.1", "--key", "no-such-key"); err == nil ||
		exitCode(err) != exitUsage || !strings.Contains(err.Error(), "already exists") {
		t.Errorf("with an existing file: %s%v", out, err)
	}
}

func TestRecoveredFileIsTheVeryFile(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	file := "# ours\napiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\nssh: {key: here}\n" +
		"hosts: [{name: c1, address: 10.0.0.1, roles: [control-plane]}]\nfiles: [{source: motd, path: /etc/motd}]\n" +
		"decryption: {command: [x]}\npools: [{name: a, rollout: {afterReady: [x]}}]\n"
	if err := os.WriteFile("here", nil, 0o600); err != nil {
		t.Fatal(err)
	}

	r := operation.StoredConfig{File: []byte(file),
		Inventory: facts.Inventory{Hosts: []facts.InventoryHost{{Name: "c1", Address: "10.0.0.7",
			Roles: []string{"control-plane"}}}}}
	for _, where := range []string{"prod.yaml", "-"} {
		c := newRecoverConfig(dependencies{})
		var out, warnings bytes.Buffer
		c.SetOut(&out)
		c.SetErr(&warnings)
		c.SetContext(t.Context())
		if err := writeRecovered(c, r, where, false); err != nil {
			t.Fatal(err)
		}

		written := out.String()
		if where != "-" {
			content, err := os.ReadFile(where)
			if err != nil || !strings.Contains(out.String(),
				"prod.yaml: cluster prod, 1 host, as last applied") ||
				!strings.HasSuffix(out.String(), "kubewright plan prod.yaml\n") {
				t.Errorf("writeRecovered(%q) printed %q (reading the file: %v); want a summary and the plan command",
					where, out.String(), err)
			}
			written = string(content)
		}
		if written != file {
			t.Errorf("%s: wrote\n%s", where, written)
		}

		want := "Warning: c1 is at 10.0.0.1 in the file but was last reached at 10.0.0.7\n" +
			"Warning: pools[0].rollout.afterReady runs on this workstation; review it before you use the file\n" +
			"Warning: decryption.command runs on this workstation; review it before you use the file\n" +
			"Warning: files[0].source refers to motd, which is missing: all hosts have a copy at /etc/motd\n"
		if warnings.String() != want {
			t.Errorf("writeRecovered(%q) warned\n%s\nwant\n%s", where, warnings.String(), want)
		}
	}

	r.File = []byte("kind: Other\n")
	c := newRecoverConfig(dependencies{})
	c.SetOut(new(bytes.Buffer))
	c.SetContext(t.Context())
	if err := writeRecovered(c, r, "other.yaml", false); err == nil ||
		!strings.Contains(err.Error(), "this version of Kubewright cannot parse it") {
		t.Errorf("writeRecovered(%q) = %v; want an error that the file cannot be parsed", r.File, err)
	}
	if content, err := os.ReadFile("other.yaml"); err != nil || string(content) != "kind: Other\n" {
		t.Errorf("other.yaml has %q, %v; want %q", content, err, r.File)
	}
}
