package v1alpha1

import (
	"strings"
	"testing"
)

func TestScalarsAreKeptAsWritten(t *testing.T) {
	const file = small + `  labels: &labels {a: &scalar VALUE}
  taints: [{key: a, value: VALUE, effect: NoSchedule}]
hostPreparation: {sysctls: {vm.a: *scalar}}
etcd: {extraArgs: *labels}
scheduler: {extraArgs: {<<: *labels, b: 1}}
registries: [{host: r.example, credentials: {username: u, passwordCommand: [echo, VALUE]}}]
kubelet:
  config:
    reservedSystemCPUs: *scalar
    allowedUnsafeSysctls: [VALUE]
    cpuManagerPolicyOptions: {<<: *labels}
kubeProxy: {config: {showHiddenMetricsForVersion: VALUE}}
`

	for value := range strings.FieldsSeq("0600 1.10 on off no 1e3 0x1F 0o17 1_000 True FALSE 2026-01-31 09 1.0 " +
		"18446744073692774399 123456789012345678901234567890") {
		c, err := Parse("f", []byte(strings.ReplaceAll(file, "VALUE", value)))
		if err != nil {
			t.Errorf("%s: %v", value, err)
			continue
		}

		config := c.Kubelet.Config
		for i, got := range []any{c.Hosts[0].Labels["a"], c.Hosts[0].Taints[0].Value, c.HostPreparation.Sysctls["vm.a"],
			c.Etcd.ExtraArgs["a"], c.Scheduler.ExtraArgs["a"], c.Registries[0].Credentials.PasswordCommand[1],
			config["reservedSystemCPUs"], config["allowedUnsafeSysctls"].([]any)[0],
			config["cpuManagerPolicyOptions"].(map[string]any)["a"], c.KubeProxy.Config["showHiddenMetricsForVersion"],
		} {
			if got != value {
				t.Errorf("value %d is %#v, want %q", i, got, value)
			}
		}
	}
}

func TestScalarsThatAreNotText(t *testing.T) {
	for text, want := range map[string]string{
		"ssh: {bastion: false}":              "ssh.bastion: it is a boolean",
		"hostPreparation: {firewall: false}": `"false" is invalid; expected open, disable or leave`,
		"etcd: {extraArgs: {a: !vault abc}}": "it is of type !vault",
		"kubernetesVersion: 1.30":            `"1.30" is invalid`,
	} {
		_, err := Parse("f", []byte(small+text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got %v, want only %q", text, err, want)
		}
	}
}
