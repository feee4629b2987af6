package status

import (
	"errors"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

func TestWhyRequestsArePending(t *testing.T) {
	for san, want := range map[string][]string{
		"10.0.0.21":     nil, // no finding: the approver will approve this request shortly
		"w1.example":    {`add kubeletSANs: ["w1.example"]`},
		"10.0.0.22":     {"belongs to w2. Do not approve"},
		"W2.example.":   {"belongs to w2. Do not approve"},
		"10.96.0.1":     {"belongs to the API. Do not approve"},
		"*.default.svc": {"not a valid host name. Do not approve"},
	} {
		w := newWorld(t)
		w.cluster.Hosts[4].KubeletSANs = []string{"w2.example"}
		r := kubeapi.RequestFound{Signer: servingSigner, User: "system:node:w1", Since: w.now,
			SANs: []string{"w1", san}}
		w.requests = []kubeapi.RequestFound{r, r}
		w.findsOnly(t, true, want...)
	}
}

func TestUnreadRequestsAreReported(t *testing.T) {
	w := newWorld(t)
	w.api.Add(kubeapi.RequestsReport{}.ID(), nil, errors.New("timed out"))
	w.findsOnly(t, false, "could not check certificate signing requests: timed out")
}
