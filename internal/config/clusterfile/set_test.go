package clusterfile

import (
	"strings"
	"testing"
)

const oneHost = head + "hosts:\n- {name: m1, address: 10.0.0.11, roles: [control-plane]}\n"

func TestSet(t *testing.T) {
	// Set is expected to add the text between « and », and to remove the text between ‹ and ›.
	without := func(text, from, to string) string {
		before, rest, _ := strings.Cut(text, from)
		_, rest, _ = strings.Cut(rest, to)
		return strings.NewReplacer("«", "", "»", "", "‹", "", "›", "").Replace(before + rest)
	}

	const all = "certificates:\n  serviceAccounts:\n    generation: 12\n"
	texts := []string{`{«"certificates": {"serviceAccounts": {"generation": 12}}, »"kind": "Cluster", "name": "a",
"apiVersion": "kubewright.dev/v1alpha1", "hosts": [{"name": "m", "address": "10.0.0.1", "roles": ["control-plane"]}]}`}
	for _, tail := range []string{
		all, "«" + all + "»", "«" + all + "»\n# the end\n---\n", "kubelet: {maxPods: 50}«\n" + all + "»",
		"kubelet:\n    maxPods: 50\n«certificates:\n    serviceAccounts:\n        generation: 12\n»",
		"certificates: # later\n«  serviceAccounts:\n    generation: 12\n»kubelet: {}\n",
		"certificates:\n  algorithm: RSA-2048\n«  serviceAccounts:\n    generation: 12\n»\n# Pods\nkubelet: {}\n",
		"certificates:\n  serviceAccounts:\n    distrust: 0\n«    generation: 12\n»  # why\n  algorithm: RSA-2048\n",
		"certificates:\n  serviceAccounts:\n    generation: ‹3›«12»  # 3 was lost\n",
		"certificates:\n  serviceAccounts:\n    generation:« 12» # none\n",
		"certificates: ‹~›«{serviceAccounts: {generation: 12}}»\n",
		"certificates: {«serviceAccounts: {generation: 12}»}\n",
		"certificates: {serviceAccounts:« {generation: 12}» }\n",
		"certificates: { algorithm: RSA-2048«, serviceAccounts: {generation: 12}» }\n",
		"certificates: {«serviceAccounts: {generation: 12}, »authorities: {}}\n",
		"certificates: {authorities: {etcd: {certificate: größe}}, serviceAccounts: {generation: ‹2›«12»}}\n",
	} {
		texts = append(texts, oneHost+tail)
	}

	for _, text := range texts {
		for _, text := range []string{text, "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")} {
			got, err := Set("cluster.yaml", []byte(without(text, "«", "»")), "certificates.serviceAccounts.generation",
				12)
			if want := without(text, "‹", "›"); err != nil || string(got) != want {
				t.Errorf("%v; got\n%q\nwant\n%q", err, got, want)
			}
		}
	}
}

func TestSetRefuses(t *testing.T) {
	for tail, want := range map[string]string{
		"": "would be invalid", "colour: red\n": "colour",
		"certificates: {authorities: {etcd: &both {generation: 5}, kubernetes: *both}}\n": "to 2 manually",
		"certificates: {authorities: {kubernetes: &both {generation: 5}, etcd: *both}}\n": "to 2 manually",
	} {
		_, err := Set("cluster.yaml", []byte(oneHost+tail), "certificates.authorities.etcd.distrust", 2)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %s", tail, err, want)
		}
	}
}
