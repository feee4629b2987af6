package all_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

const sansFile = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: ring
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
`

// changed returns the sorted IDs of the resources and probes that differ between two lists of steps.
func changed(t *testing.T, before, after []plan.Step) []string {
	t.Helper()
	all := func(steps []plan.Step) map[string]string {
		is := map[string]string{}
		for _, s := range steps {
			for _, r := range s.Resources {
				b, err := json.Marshal(r)
				if err != nil {
					t.Fatal(err)
				}
				is[fmt.Sprintf("%s: %s: %s", s.Host, s.Name, r.ID())] = string(b)
			}

			for _, p := range s.Ensures {
				b, err := json.Marshal(p)
				if err != nil {
					t.Fatal(err)
				}
				is[fmt.Sprintf("%s: %s: ensures %s", s.Host, s.Name, p.ID())] = string(b)
			}
		}
		return is
	}

	were := all(before)
	are := all(after)
	var list []string
	for id := range were {
		if are[id] != were[id] {
			list = append(list, id)
		}
	}

	for id := range are {
		if _, was := were[id]; !was {
			list = append(list, id)
		}
	}
	slices.Sort(list)
	return list
}

// An additional API name gives each API server a new serving certificate, one control plane at a time. Nothing
// restarts, because API servers reload their certificates.
func TestNameMoreOfTheAPI(t *testing.T) {
	plane, worker := alltest.RunningHosts(t)
	before := stepsOfRunning(t, sansFile, plane, worker)
	after := stepsOfRunning(t, sansFile+"apiServer: {extraSANs: [api.example.com, 192.0.2.1]}\n", plane, worker)
	const serving = "certificate /etc/kubernetes/pki/apiserver"
	want := []string{
		// kubeadm reads the SANs from this ConfigMap
		"cp1: cluster records: object ConfigMap kube-system/kubeadm-config",
		"cp1: control plane: " + serving, "cp2: control plane: " + serving, "cp3: control plane: " + serving,
	}

	for _, host := range []string{"cp1", "cp2", "cp3"} {
		want = append(want, host+": certificate renewal: file /var/lib/kubewright/renewal.json")
	}

	slices.Sort(want)
	if got := changed(t, before, after); !slices.Equal(got, want) {
		t.Errorf("got changes\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}

	planes := 0
	for _, s := range after {
		for _, r := range s.Resources {
			if c, ok := r.(credential.Certificate); ok && c.ID().String() == serving {
				planes++
				if !slices.Contains(c.Request.DNSNames, "api.example.com") || s.Group == "" {
					t.Errorf("%s: the certificate is for %q, in the group %q", s.StepID, c.Request.DNSNames, s.Group)
				}
			}
			if triggered, ok := r.(resource.Triggered); ok && slices.ContainsFunc(triggered.TriggeredBy(),
				func(id resource.ID) bool { return id.String() == serving }) {
				t.Errorf("%s: the certificate restarts %s", s.StepID, r.ID())
			}
		}
	}

	if planes != 3 {
		t.Errorf("%d API servers have certificates", planes)
	}
}
