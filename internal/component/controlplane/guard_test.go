package controlplane

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func TestGuard(t *testing.T) {
	has := func(setting, value string) facts.Host {
		return facts.Host{Kubernetes: facts.Kubernetes{Formed: true, Settings: map[string]string{
			facts.ServiceRanges: "10.96.0.0/16", facts.PodRanges: "10.244.0.0/16",
			facts.TokenIssuer: "https://kubernetes.default.svc.cluster.local", facts.Encryption: encryptionFile,
			facts.EncryptionProvider: "secretbox", facts.EncryptedResources: "secrets",
			facts.Endpoint: "https://api.test.internal:6443", setting: value,
		}}}
	}

	same := has(facts.ServiceRanges, "10.96.0.0/16")
	begun := has(facts.ServiceRanges, "10.0.0.0/16")
	begun.Kubernetes.Formed = false
	for name, c := range map[string]struct {
		more string
		cp1  facts.Host
		cp2  facts.Host
		says string // prefix of the blocking message
	}{
		"fresh":                    {"", facts.Host{}, facts.Host{}, ""},
		"unchanged":                {"", same, same, ""},
		"one host changed by hand": {"", has(facts.ServiceRanges, "10.1.0.0/16"), same, ""},
		"never bootstrapped":       {"", begun, begun, ""},
		"different Service CIDR": {"network: {serviceRanges: [10.112.0.0/16]}\n", same, same,
			"network.serviceRanges cannot be changed on an existing cluster: the current value is 10.96.0.0/16 (on " +
				"cp1), but the cluster file sets 10.112.0.0/16"},
		"different Pod CIDR": {"network: {podRanges: [10.128.0.0/14]}\n", facts.Host{}, same,
			"network.podRanges cannot be changed on an existing cluster: the current value is 10.244.0.0/16 (on cp2)"},
		"another port": {"apiServer: {port: 8443}\n", same, same,
			"endpoint.name (derived from the cluster name by default) or apiServer.port cannot be changed on an " +
				"existing cluster: the current value is https://api.test.internal:6443 (on cp1), but the cluster " +
				"file sets https://api.test.internal:8443"},
		"another domain": {"network: {dnsDomain: prod.internal}\n", same, same,
			"network.dnsDomain cannot be changed"},
		"other encryption": {"encryption: {provider: none}\n", same, same, ""},
		"invalid encryption configuration": {"", has(facts.EncryptionProvider, ""), same,
			"API servers cannot start with /etc/kubernetes/encryption.yaml"},
		"custom issuer added": {issuedBy("https://own.example"), same, same, ""},
		// The first release configured only the custom issuer.
		"custom issuer only": {issuedBy("https://own.example"), has(facts.TokenIssuer, "https://own.example"), same,
			""},
		"custom issuer kept": {issuedBy("https://own.example"), has(facts.TokenIssuer,
			"https://own.example,https://kubernetes.default.svc.cluster.local"), same, ""},
		"custom issuer and another domain": {"network: {dnsDomain: prod.internal}\n" + issuedBy("https://own.example"),
			has(facts.TokenIssuer, "https://own.example,https://kubernetes.default.svc.cluster.local"), facts.Host{},
			"network.dnsDomain cannot be changed"},
		"issuer removed while in use": {"", has(facts.TokenIssuer,
			"https://own.example,https://kubernetes.default.svc.cluster.local"), facts.Host{},
			"all Pods would lose API access at once: service account tokens are issued by https://own.example " +
				"(on cp1)"},
		"unused issuer removed": {"", has(facts.TokenIssuer,
			"https://kubernetes.default.svc.cluster.local,https://own.example"), facts.Host{}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			problems := Guard(load(t,
				hosts+
					"- {name: cp2, address: 10.0.0.12, roles: [control-plane]}\n"+
					"- {name: cp3, address: 10.0.0.13, roles: [control-plane]}\n", c.more),
				map[string]facts.Host{"cp1": c.cp1, "cp2": c.cp2})
			var said []string
			for _, p := range problems {
				if !p.Blocks() || p.Remedy == "" {
					t.Errorf("%+v does not block, or has no remedy", p)
				}
				said = append(said, p.Message)
			}

			if got := strings.Join(said, "\n"); !strings.HasPrefix(got, c.says) ||
				(c.says == "" && got != "") ||
				len(said) > 1 {
				t.Errorf("got %q; want %q", got, c.says)
			}
		})
	}
}

// A hand-written encryption configuration is reported, but does not block.
func TestEncryptionByHand(t *testing.T) {
	by := facts.Host{Kubernetes: facts.Kubernetes{Formed: true,
		Settings: map[string]string{facts.EncryptionProvider: "kms", facts.EncryptedResources: "secrets"}}}
	problems := Guard(load(t, hosts, ""), map[string]facts.Host{"cp1": by})
	if len(problems) != 1 || problems[0].Blocks() || !strings.Contains(problems[0].Message, "written by hand") {
		t.Errorf("unexpected findings: %+v", problems)
	}
}

func TestAESGCMIsWarnedOf(t *testing.T) {
	problems := Guard(load(t, hosts, "encryption: {provider: aesgcm}\n"), nil)
	if len(problems) != 1 || problems[0].Blocks() || !strings.Contains(problems[0].Remedy, "secretbox") {
		t.Errorf("unexpected findings: %+v", problems)
	}
}
