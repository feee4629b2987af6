package cli

import (
	"os"
	"strings"
	"testing"
)

func TestInitWithArguments(t *testing.T) {
	const planes = ", roles: [control-plane]}\n"
	const both, worker = ", roles: [control-plane, worker]}\n", ", roles: [worker]}\n"
	for line, want := range map[string]string{
		"admin@192.0.2.11:2222": "ssh: {user: admin, port: 2222}\n- {name: cp1, address: 192.0.2.11" + both,
		"--user ops 192.0.2.11,db=admin@db.example:2222": "ssh: {user: ops}\n- {name: cp1, address: 192.0.2.11" +
			planes + "- {name: db, address: db.example, ssh: {user: admin, port: 2222}" + worker,
		"192.0.2.[11-13]": `- {name: "cp[1-3]", address: "192.0.2.[11-13]"` + both,
		"192.0.2.1 192.0.2.[11-19]:22 192.0.2.30": "- {name: cp1, address: 192.0.2.1" + planes +
			`- {name: "cp[2-3]", address: "192.0.2.[11-12]", ssh: {port: 22}` + planes +
			`- {name: "w[1-7]", address: "192.0.2.[13-19]", ssh: {port: 22}` + worker +
			"- {name: w8, address: 192.0.2.30" + worker,
		"m[01-04]=192.0.2.1-192.0.2.4 --control-planes 1": "- {name: m01, address: 192.0.2.1" + planes +
			`- {name: "m[02-04]", address: 192.0.2.2-192.0.2.4` + worker,
		"w2=192.0.2.1 192.0.2.[2-3] --control-planes 1": "- {name: w2, address: 192.0.2.1" + planes +
			`- {name: "w[3-4]", address: "192.0.2.[2-3]"` + worker,
		"[2001:db8::1]:2222 2001:db8::[2-3]": "- {name: cp1, address: 2001:db8::1, ssh: {port: 2222}" + both +
			`- {name: "cp[2-3]", address: "2001:db8::[2-3]"` + both +
			`network: {podRanges: [fd00:10:244::/56], serviceRanges: [fd00:10:96::/112]}` + "\n",
		"--hosts a[1-3]=192.0.2.[1-3],b=192.0.2.9 --control-planes 1": "- {name: a1, address: 192.0.2.1" + planes +
			`- {name: "a[2-3]", address: "192.0.2.[2-3]"` + worker + "- {name: b, address: 192.0.2.9" + worker,
	} {
		out, err := runCLI(strings.Fields("init - --kubernetes 1.37.1 " + line)...)
		_, rest, _ := strings.Cut(out, "kubernetesVersion: v1.37.1\n")
		got := ""
		for l := range strings.Lines(rest) {
			if l[0] != '#' && l != "\n" && l != "hosts:\n" {
				got += l
			}
		}
		if err != nil || got != want {
			t.Errorf("%s: %v\n%s\nwant\n%s", line, err, got, want)
		}
	}
}

func TestInitFindsItsFile(t *testing.T) {
	for line, want := range map[string]string{
		"192.0.2.[1-3]": "cluster.yaml", "prod.yml 192.0.2.[1-3]": "prod.yml", "192.0.2.[1-3] a.yaml": "a.yaml",
		"--out prod 192.0.2.[1-3]": "prod", "prod --hosts 192.0.2.[1-3]": "prod",
		"--out prod 192.0.2.1 --hosts 192.0.2.[2-3]": "prod",
	} {
		t.Chdir(t.TempDir())
		out, err := runCLI(strings.Fields("init " + line)...)
		if _, missing := os.Stat(want); err != nil || missing != nil ||
			!strings.HasPrefix(out, want+": cluster kubernetes, 3 hosts") {
			t.Errorf("init %s = %q, %v; want 3 hosts in %s (stat: %v)", line, out, err, want, missing)
		}
	}
}

func TestInitNamesTheArgument(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, want := range map[string]string{
		"prod.yaml":               "specify either hosts",
		"a.yaml b.yaml 192.0.2.1": "two output files given (a.yaml and b.yaml)",
		"192.0.2.1 192.0.2.256":   `"192.0.2.256": "192.0.2.256" is invalid; expected an IP address`,
		"--hosts A=192.0.2.1":     `"A=192.0.2.1": "A" is invalid; expected a lowercase DNS name`,
		"192.0.2.1:ssh":           `"192.0.2.1:ssh": invalid port "ssh"; expected [NAME=]`,
		"192.0.2.1:65536":         `"192.0.2.1:65536": invalid port`,
		"@192.0.2.1":              `"@192.0.2.1": missing user`,
		"admin@":                  `"admin@": missing address`,
		"192.0.2.0/24":            `"192.0.2.0/24": "192.0.2.0/24" is invalid`,
		"192.0.2.11-13":           `"192.0.2.11-13": "192.0.2.11-13" is not a range between two addresses`,
		"192.0.2.[1-5] 192.0.2.5": `"192.0.2.5": w3 has address 192.0.2.5, which w2 also uses`,
		"a[1-2]=192.0.2.[1-5]":    `"a[1-2]=192.0.2.[1-5]": "192.0.2.[1-5]" expands to 5 addresses`,
		"a/b@192.0.2.1":           `"a/b@192.0.2.1": "a/b" is invalid; expected a user name`,
		"192.0.2.1 --user a/b":    `--user: "a/b" is invalid`,
		"192.0.2.1 --name Prod":   `--name: "Prod" is invalid`,

		"192.0.2.1 --network weave":         `--network: "weave" is invalid; expected flannel, cilium`,
		"192.0.2.1 --kubernetes new":        `--kubernetes: "vnew" is invalid`,
		"192.0.2.[1-4] --control-planes 2":  "--control-planes: 2 hosts have the role control-plane",
		"192.0.2.[1-4] --control-planes 5":  "cannot have 5 control plane nodes with 4 hosts",
		"192.0.2.[1-4] --control-planes=-1": "cannot have -1 control plane nodes with 4 hosts",
	} {
		if _, err := runCLI(strings.Fields("init " + line)...); exitCode(err) != exitUsage ||
			!strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v; want %s", line, err, want)
		}
	}

	if left, err := os.ReadDir("."); err != nil || len(left) > 0 {
		t.Errorf("written: %v, %v", left, err)
	}
}

func TestInitWritesTheChosenNetwork(t *testing.T) {
	for network, want := range map[string]string{
		"calico": "network: {plugin: calico}", "cilium": "chart: cilium", "calico-operator": "chart: tigera-operator",
	} {
		if text, err := runCLI("init", "-", "192.0.2.1", "--network", network); err != nil ||
			!strings.Contains(text, want) {
			t.Errorf("%s: %v; want %q in\n%s", network, err, want, text)
		}
	}
}
