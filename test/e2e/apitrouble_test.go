package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
)

// brokenWebhook is a webhook for kube-system whose Service does not exist. Its format argument is the resource.
const brokenWebhook = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: broken}
webhooks:
- name: broken.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
  rules: [{apiGroups: [""], apiVersions: [v1], resources: [%s], operations: [CREATE]}]
  clientConfig: {service: {name: missing, namespace: default}}
`

// brokenAPIService is an aggregated API whose Service does not exist.
const brokenAPIService = `apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.broken.example.com}
spec:
  group: broken.example.com
  version: v1
  groupPriorityMinimum: 100
  versionPriority: 100
  insecureSkipTLSVerify: true
  service: {name: missing, namespace: default}
`

// apiTrouble is a cluster with one control plane node and one worker, at the minor version before newer.
type apiTrouble struct {
	operator
	file, newer string
}

// TestAPITrouble adds API objects that get in Kubewright's way. Each is named before it does harm, and the cluster is
// healthy again once the suggested fix is applied.
func TestAPITrouble(t *testing.T) {
	_, o := newHosts(t, "apitrouble", 2)
	older, newer := minors(t, 1)
	c := apiTrouble{o, o.fileOf(t, "m1", "m2") + "kubernetesVersion: " + older + "\n", newer}
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), c.file)
	o.must(t, "apply", "--yes")
	o.nothing(t, "after apply")
	o.inSequence(t, part{"obstacles to drains", c.drainObstacles}, part{"webhook on Pods", c.webhookOnPods},
		part{"address of kube-dns", c.takenAddress}, part{"terminating namespace", c.terminatingNamespace})
}

func (c apiTrouble) create(t *testing.T, manifest string) {
	t.Helper()
	c.kube(t, "create -f - <<'EOF'\n"+manifest+"EOF")
}

// reports waits until a command succeeds or fails as wanted, and prints all parts. It returns the output.
func (c apiTrouble) reports(t *testing.T, command string, succeeds bool, parts ...string) (said string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	if err := machines.Wait(ctx, fmt.Sprintf("%s to report %q", command, parts), func(context.Context) error {
		r := c.run(t, strings.Fields(command)...)
		said = strings.Join(strings.Fields(r.stdout+r.stderr), " ")
		matches := (r.code == 0) == succeeds
		for _, part := range parts {
			matches = matches && strings.Contains(said, part)
		}
		if !matches {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return said
}

// refuses checks that apply fails, and prints all parts.
func (c apiTrouble) refuses(t *testing.T, parts ...string) {
	t.Helper()
	r := c.run(t, "apply", "--yes")
	if r.code == 0 {
		t.Fatalf("apply succeeded:\n%s%s", r.stdout, r.stderr)
	}
	mentions(t, r.stdout+r.stderr, parts...)
}

// recovers applies the cluster file, and waits until the cluster is healthy.
func (c apiTrouble) recovers(t *testing.T) {
	t.Helper()
	c.reports(t, "plan", true)
	c.must(t, "apply", "--yes")
	c.reports(t, "status", true)
}

func (c apiTrouble) drainObstacles(t *testing.T) {
	const podUIDs = "-n kube-system get pods -l k8s-app=kube-dns -o jsonpath={.items[*].metadata.uid}"
	preview := "plan --to " + c.newer
	before := c.kube(t, podUIDs)
	c.kube(t, "-n kube-system create poddisruptionbudget second --selector k8s-app=kube-dns --max-unavailable 1")
	c.reports(t, preview, true, "PodDisruptionBudgets kube-system/coredns, kube-system/second select the same Pods",
		"affected Pods: kube-system/coredns-")
	c.kube(t, "-n kube-system delete poddisruptionbudget second")

	c.create(t, fmt.Sprintf(brokenWebhook, "pods/eviction"))
	c.reports(t, preview, true, "evictions are rejected by webhook broken.example.com")
	c.kube(t, "delete validatingwebhookconfiguration broken")

	said := c.reports(t, preview, true, "in two stages")
	if strings.Contains(said, "affected Pods: kube-system/coredns-") {
		t.Errorf("without obstacles, the preview says: %s", said)
	}
	if after := c.kube(t, podUIDs); after != before {
		t.Errorf("a preview evicted Pods: %s became %s", before, after)
	}
	c.reports(t, "status", true)
}

func (c apiTrouble) webhookOnPods(t *testing.T) {
	const (
		rejected = "rejected by webhook broken.example.com"
		podUIDs  = "-n kube-system get pods -l k8s-app=kube-proxy -o jsonpath={.items[*].metadata.uid}"
		revision = "-n kube-system get ds kube-proxy -o jsonpath={.metadata.generation}"
	)
	before := c.kube(t, podUIDs)
	generation := c.kube(t, revision)
	c.create(t, fmt.Sprintf(brokenWebhook, "pods"))
	c.reports(t, "plan", true, "new Pods of DaemonSet kube-system/kube-proxy would be "+rejected)
	status := c.run(t, "status")
	mentions(t, status.stdout+status.stderr, "broken.example.com")
	c.reports(t, "plan --to "+c.newer, false, "new system Pods would be "+rejected)

	c.write(t, filepath.Join(c.dir, "cluster.yaml"), c.file+"kubeProxy: {config: {nodePortAddresses: [0.0.0.0/0]}}\n")
	c.reports(t, "plan", false, "DaemonSet kube-system/kube-proxy cannot be applied", rejected,
		"kubectl edit validatingwebhookconfiguration broken")
	c.refuses(t, rejected)
	if c.kube(t, podUIDs) != before || c.kube(t, revision) != generation {
		t.Fatalf("kube-proxy was changed:\n%s", c.kube(t, "-n kube-system get ds,pods"))
	}

	c.kube(t, "delete validatingwebhookconfiguration broken")
	c.recovers(t)
	if c.kube(t, podUIDs) == before {
		t.Error("kube-proxy was not rolled out")
	}
}

func (c apiTrouble) takenAddress(t *testing.T) {
	address := c.kube(t, "-n kube-system get service kube-dns -o jsonpath={.spec.clusterIP}")
	c.kube(t, "-n kube-system delete service kube-dns")
	c.eventually(t, "another Service to get the address",
		kubectl+"-n default create service clusterip squatter --tcp 80 --clusterip "+address, "created")
	conflict := address + " is already allocated to Service default/squatter"
	c.reports(t, "plan", false, conflict, "kubectl --namespace default delete service squatter")
	c.refuses(t, conflict)
	c.kube(t, "--namespace default delete service squatter")
	c.recovers(t)
}

func (c apiTrouble) terminatingNamespace(t *testing.T) {
	c.create(t, brokenAPIService)
	c.kube(t, "wait --for condition=Available=False apiservice/v1.broken.example.com")
	c.eventually(t, "discovery to fail", kubectl+"get --raw /apis/broken.example.com/v1 2>&1; true",
		"ServiceUnavailable")
	c.nothing(t, "with an unavailable API")
	c.kube(t, "delete namespace kube-flannel --wait=false")
	quoted := []string{"DiscoveryFailed", "broken.example.com/v1", "kubectl delete apiservice v1.broken.example.com"}
	c.reports(t, "plan", false, quoted...)
	c.refuses(t, quoted...)
	c.kube(t, "delete apiservice v1.broken.example.com")
	c.recovers(t)
}
