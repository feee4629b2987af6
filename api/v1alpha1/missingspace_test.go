package v1alpha1

import (
	"strings"
	"testing"
)

func TestMissingSpaceIsNamedAsTheCause(t *testing.T) {
	const colon, dash = "the colon is not followed by a space", "the dash is not followed by a space"
	for _, c := range []struct{ text, want string }{
		{"- name: w\n  address:192.0.2.21\n  roles: [worker]", "f:9:11: " + colon},
		{"- name: w\n  roles:[worker]\n  address: 192.0.2.21", "f:9:9: " + colon},
		{"- name:w\n  address: 192.0.2.21", "f:8:8: " + colon},
		{"ssh:\n  key:\"/id\"\n  port: 22", "f:9:7: " + colon},
		{"kubernetesVersion:v1.37.3\n", "f:8:19: " + colon},
		{"-name: w\n  address: 192.0.2.21", "f:8:2: " + dash},
		{"-{name: w, address: 192.0.2.21}", "f:8:2: " + dash},
		{"ssh:\n  user:admin", "f:9:3: ssh: it is a string; expected " + wantSpaceAfterColon},
		{"ssh: {user:admin}", "f:8:7: ssh.user:admin: unknown field; expected " + wantSpaceAfterColon},
		{"  labels:\n    zone:a", "f:9:5: hosts[0].labels: it is a string; expected " + wantSpaceAfterColon},
		{"scheduler: {extraArgs: {v:2}}", `"v:2" is invalid; expected ` + wantSpaceAfterColon},
		{"timeSync:\n  servers:\n    -ntp.example", "it is a string; expected " + wantSpaceAfterDash},
	} {
		_, err := Parse("f", []byte(small+c.text))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("Parse(%q) = %v; want only %q", c.text, err, c.want)
		}
	}
}

func TestValuesWithColonsAreNotMissingSpaces(t *testing.T) {
	const values = `registries:
- host: localhost:5000
  mirrors:
  - https://mirror.example
rollout:
  afterReady:
  - notify
  - channel:ops
  - |
    name:value
`
	_, warnings, err := ParseWithWarnings("f", []byte(small+values+"ssh:\n  bastion:\n    gate:2222\n"))
	if err != nil || len(warnings) > 0 {
		t.Errorf("got %v and warnings %v, want neither", err, warnings)
	}
	if _, err := Parse("f", []byte(small+values+"ssh: [")); err == nil || strings.Contains(err.Error(), "space") {
		t.Errorf("got %v, want only the unclosed bracket", err)
	}
}
