package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// breakControlLoops breaks Kubernetes through its API, mostly while all processes keep running.
func (o operator) breakControlLoops(t *testing.T) {
	o.inSequence(t,
		part{"quota", o.quotaIsNoOutage}, part{"webhook on Pods", o.webhookRejectsPods},
		part{"missing ServiceAccount", o.deleteSystemAccount}, part{"cordons", o.cordonOnlyWorker},
		part{"dead APIService", o.deadAPIHoldsNamespace}, part{"webhook on Leases", o.webhookRejectsLeases},
		part{"no scheduler", o.removeScheduler}, part{"no controller manager", o.losePodWithoutController})
}

// statusNow runs status, and returns its result and a summary for failure messages.
func (o operator) statusNow(t *testing.T) (s status.Status, printed string) {
	t.Helper()
	r := o.run(t, "status", "--output", "json")
	if err := json.Unmarshal([]byte(r.stdout), &s); err != nil || s.Healthy != (r.code == 0) {
		t.Fatalf("status exits with %d (%v):\n%s%s", r.code, err, r.stdout, r.stderr)
	}
	printed = fmt.Sprintf("exit code %d, checks %+v", r.code, s.Checks)
	for _, f := range s.Findings {
		printed += fmt.Sprintf("\n%s %s: %s", f.Severity, f.Kind, f)
	}
	return s, printed
}

// statusUntil runs status until its result meets a condition.
func (o operator) statusUntil(t *testing.T, what string, holds func(status.Status) bool) status.Status {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	var s status.Status
	var printed string
	if err := machines.Wait(ctx, "status to report "+what, func(context.Context) error {
		s, printed = o.statusNow(t)
		if !holds(s) {
			return errors.New(printed)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	testlog.Print(t, printed)
	return s
}

// awaitStatusFinding waits for a finding whose message contains all the parts, and checks the exit code of status.
func (o operator) awaitStatusFinding(t *testing.T, severity plan.Severity, kind condition.Kind,
	parts ...string,
) plan.Finding {
	t.Helper()
	matches := func(f plan.Finding) bool {
		lacks := func(part string) bool { return !strings.Contains(f.Message, part) }
		return f.Severity == severity && f.Kind == kind && !slices.ContainsFunc(parts, lacks)
	}
	s := o.statusUntil(t, fmt.Sprintf("%s %q", kind, parts), func(s status.Status) bool {
		return slices.ContainsFunc(s.Findings, matches) && s.Healthy == (severity == plan.Warning)
	})
	return s.Findings[slices.IndexFunc(s.Findings, matches)]
}

// runAdvisedCommand runs the first command that a finding's remedy quotes, and waits until all checks pass.
func (o operator) runAdvisedCommand(t *testing.T, f plan.Finding) {
	t.Helper()
	switch m := regexp.MustCompile(`"(kubectl|kubewright) ([^"]+)"`).FindStringSubmatch(f.Remedy); {
	case m == nil:
		t.Fatalf("the remedy has no command: %s", f)
	case m[1] == "kubectl":
		o.kube(t, m[2])
	case m[2] == "apply":
		o.must(t, "apply", "--yes")
	default:
		o.must(t, strings.Fields(m[2])...)
	}
	o.statusUntil(t, "a healthy cluster", passesAllChecks)
}

func passesAllChecks(s status.Status) bool {
	return s.Healthy && len(s.Checks) > 0 && !slices.ContainsFunc(s.Checks, func(c status.CheckStatus) bool {
		return c.State != status.Healthy
	})
}

// createDeadHook creates a webhook for kube-system whose Service does not exist.
func (o operator) createDeadHook(t *testing.T, group, resource, operations string) {
	t.Helper()
	o.kube(t, fmt.Sprintf(`create -f - <<'EOF'
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: dead}
webhooks:
- name: dead.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  clientConfig: {service: {namespace: default, name: gone}}
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
  rules: [{apiGroups: [%q], apiVersions: [v1], resources: [%s], operations: [%s]}]
EOF
`, group, resource, operations))
}

const deadHookName = "webhook dead.example.com of ValidatingWebhookConfiguration dead"

func (o operator) quotaIsNoOutage(t *testing.T) {
	o.kube(t, "create quota none --hard=pods=0")
	o.eventually(t, "the quota to deny Pods", kubectl+"run p --image=p --dry-run=server 2>&1 || true", "exceeded quota")
	if s, printed := o.statusNow(t); !passesAllChecks(s) {
		t.Errorf("status with a full quota:\n%s", printed)
	}
	o.kube(t, "delete quota none")
}

func (o operator) webhookRejectsPods(t *testing.T) {
	o.createDeadHook(t, "", "pods", "CREATE")
	o.runAdvisedCommand(t, o.awaitStatusFinding(t, plan.Error, "admission", "kube-system", deadHookName))
}

func (o operator) deleteSystemAccount(t *testing.T) {
	o.kube(t, "-n kube-system delete serviceaccount coredns")
	f := o.awaitStatusFinding(t, plan.Error, "admission", `serviceaccount "coredns" not found`)
	o.runAdvisedCommand(t, f)
	// The running Pods hold tokens of the deleted ServiceAccount.
	o.kube(t, "-n kube-system delete pod --selector=k8s-app=kube-dns --timeout=60s")
	o.statusUntil(t, "a healthy cluster", passesAllChecks)
}

func (o operator) cordonOnlyWorker(t *testing.T) {
	o.must(t, "node", "cordon", "m2")
	o.runAdvisedCommand(t, o.awaitStatusFinding(t, plan.Error, "scheduling", "m2 is cordoned"))
}

func (o operator) deadAPIHoldsNamespace(t *testing.T) {
	o.kube(t, "create namespace doomed")
	o.kube(t, `create -f - <<'EOF'
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.dead.example.com}
spec:
  group: dead.example.com
  version: v1
  groupPriorityMinimum: 100
  versionPriority: 100
  insecureSkipTLSVerify: true
  service: {namespace: default, name: gone}
EOF
`)
	o.awaitStatusFinding(t, plan.Warning, "api-service", "v1.dead.example.com", "ServiceNotFound")
	o.kube(t, "delete namespace doomed --wait=false")
	o.runAdvisedCommand(t, o.awaitStatusFinding(t, plan.Warning, "terminating", "doomed",
		"NamespaceDeletionDiscoveryFailure", "dead.example.com/v1"))
}

func (o operator) webhookRejectsLeases(t *testing.T) {
	o.createDeadHook(t, "coordination.k8s.io", "leases", "CREATE, UPDATE")
	f := o.awaitStatusFinding(t, plan.Error, "leader-lease",
		"kube-system/kube-controller-manager is stale", deadHookName)
	o.doctorNames(t, "a webhook blocks requests", deadHookName)
	o.runAdvisedCommand(t, f)
	o.kube(t, "create deployment probe --image=none --replicas=0")
	o.eventually(t, "a ReplicaSet", kubectl+"get replicasets -o name", "probe")
	o.kube(t, "delete deployment probe")
}

func (o operator) removeScheduler(t *testing.T) {
	o.on(t, "m1", "rm /etc/kubernetes/manifests/kube-scheduler.yaml")
	f := o.awaitStatusFinding(t, plan.Error, "leader-lease", "kube-scheduler has no leader")
	mentions(t, f.Remedy, "Fix the problems reported for kube-scheduler")
	o.runAdvisedCommand(t, o.awaitStatusFinding(t, plan.Error, "", "kube-scheduler: its manifest is missing"))
}

// losePodWithoutController checks that status does not trust a Deployment's counts, which no controller updates.
func (o operator) losePodWithoutController(t *testing.T) {
	o.on(t, "m1", "rm /etc/kubernetes/manifests/kube-controller-manager.yaml")
	o.awaitStatusFinding(t, plan.Error, "leader-lease", "kube-controller-manager has no leader")
	o.kube(t, "-n kube-system delete pod --selector=k8s-app=metrics-server --timeout=60s")
	mentions(t, o.kube(t, "-n kube-system get deployment metrics-server"), " 1/1 ")
	o.awaitStatusFinding(t, plan.Error, "", "metrics-server: 0 of 1 Pods are available")
	o.runAdvisedCommand(t, o.awaitStatusFinding(t, plan.Error, "",
		"kube-controller-manager: its manifest is missing"))
}
