package v1alpha1

import (
	"errors"
	"strings"
	"testing"
)

func TestControlCharactersAreRefusedWithTheirLine(t *testing.T) {
	line := strings.Count(small, "\n") + 1
	for field, text := range map[string]string{
		"timeSync.servers[0]":                   `timeSync: {servers: ["fd00::1%a\nallow"]}`,
		"hostPreparation.sysctls.vm.swappiness": `hostPreparation: {sysctls: {vm.swappiness: "1\0"}}`,
		"registries[0].credentials.username": `registries: [{host: r.example, ` +
			`credentials: {username: "secret\n[x]", passwordEnv: P}}]`,
		"runtime.root": `runtime: {root: "/data/a\nb"}`, // refused once, by its own check
	} {
		_, err := Parse("cluster.yaml", []byte(small+text))
		invalid, _ := errors.AsType[InvalidError](err)
		if p := invalid.Problems; len(p) != 1 || p[0].Field != field || p[0].Line != line ||
			strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want one problem in line %d", field, err, line)
		}
	}
}

func TestHarmlessValuesStayValid(t *testing.T) {
	for _, c := range []struct{ text, warning string }{
		{`addons: {coreDNS: {corefile: ".:53 {\n\thealth\n\tready\n}\n"}}`, ""},
		{`hostPreparation: {sysctls: {net.ipv4.tcp_rmem: "4096\t87380\t6291456"}}`, ""},
		{`registries: [{host: r.example, credentials: {username: u, passwordCommand: [sh, "a\nb"]}}]`, ""},
		{`timeSync: {servers: ["fe80::1%eth0"]}`, "has a zone"},
		{`- {name: w, address: 198.18.0.12, roles: [worker]}` + "\napiServer: {extraSANs: [198.18.0.12]}", ""},
		{`apiServer: {extraSANs: [m1, 198.18.0.11]}`, ""},
	} {
		_, warnings, err := ParseWithWarnings("cluster.yaml", []byte(small+c.text))
		got := InvalidError{warnings}.Error()
		if err != nil || (got == "") != (c.warning == "") || !strings.Contains(got, c.warning) {
			t.Errorf("%s: got %v and warnings %q, want a warning with %q", c.text, err, got, c.warning)
		}
	}
}
