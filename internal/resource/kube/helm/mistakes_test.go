//go:build programs

package helm_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/testkit/apiservertest"
)

// shell runs a command line as a user would type it.
func (s server) shell(t *testing.T, line string) {
	t.Helper()
	c := exec.CommandContext(t.Context(), "sh", "-ec", line)
	c.Dir = s.dir
	c.Env = append(apiservertest.Command(t, s.dir, "kubectl").Env, "PATH="+filepath.Dir(s.runner.Program)+":/usr/bin")
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("running %q: %v; output: %s", line, err, out)
	}
}

func (s server) create(t *testing.T, namespace, object string) {
	t.Helper()
	s.shell(t, "echo '---\n"+object+"' | kubectl --namespace "+namespace+" create -f -")
}

// follow runs the command that an output prints after a phrase.
func (s server) follow(t *testing.T, output any, phrase string) {
	t.Helper()
	m := regexp.MustCompile(phrase + `.*?:\s+(kubectl .*)`).FindStringSubmatch(fmt.Sprint(output))
	if m == nil {
		t.Fatalf("no command follows %q in: %v", phrase, output)
	}
	s.shell(t, m[1])
}

func (s server) clonedNamespace(t *testing.T) {
	r := s.release(t, "")
	files := chartFiles()
	files["templates/claim.yaml"] = claim("data, namespace: cloned", "{}")
	r.Archive = helm.Pack(t, files)
	s.apply(t, r)
	s.shell(t, `kubectl create namespace copy
kubectl -n cloned get secret sh.helm.release.v1.cloned.v1 -o yaml |
  sed '/^  namespace:/d;/^  uid:/d;/^  resourceVersion:/d' | kubectl -n copy create -f -`)
	removed := s.removal(t, r)
	removed.Keep[r.Name] = r.Namespace
	s.apply(t, removed)
	if p := s.plan(t, r); p != "" {
		t.Errorf("the original has changed: %s", p)
	}

	s.create(t, "cloned", `{apiVersion: v1, kind: Secret, metadata: {name: junk,
 labels: {owner: helm, name: cloned, version: "9", kubewright.dev/chart: cloned}}}`)
	contains(t, s.plan(t, r), "unreadable or copies: junk")
	s.apply(t, s.removal(t, r))
	s.run(t, "kubectl --namespace copy get secret sh.helm.release.v1.cloned.v1")
	s.run(t, "kubectl --namespace cloned get secret junk")
}

func (s server) manualRollback(t *testing.T) {
	s.apply(t, s.release(t, ""))
	r := s.release(t, `{"replicas": 2}`)
	s.apply(t, r)
	s.run(t, "helm --namespace rollback rollback rollback 1")
	contains(t, r.Apply(t.Context(), s.env, resource.Observed{}), "created or edited revision 3")
	removed := s.removal(t, r)
	if err := removed.Apply(t.Context(), s.env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}

	s.run(t, "kubectl --namespace rollback get deployment web")
	s.follow(t, s.plan(t, removed), "adopt it")
	s.apply(t, removed)
	contains(t, s.run(t, "kubectl --namespace rollback get deployments,secrets"), "No resources found")
}

func (s server) inheritedRelease(t *testing.T) {
	r := s.release(t, "")
	s.apply(t, r)
	s.run(t, "kubectl --namespace kube-system delete configmap kubewright-release-inherited.inherited")
	contains(t, s.plan(t, r), "does not match its ownership record")
	first := r
	first.Inherited = []helm.Entry{{Name: r.Name, Namespace: r.Namespace}}
	contains(t, s.plan(t, first), "ownership record: none → written")
	s.apply(t, first)
	s.apply(t, r)
	if all := s.run(t, "kubectl --namespace inherited get secrets -l owner=helm -o name"); strings.Count(all, "\n") != 1 {
		t.Errorf("the release was upgraded:\n%s", all)
	}
}

// retainedVolumes runs the controllers that bind and release volumes.
func (s server) retainedVolumes(t *testing.T) {
	apiservertest.Server{Dir: s.dir}.StartProgram(t, "kube-controller-manager --kubeconfig=conf --secure-port=0 "+
		"--leader-elect=false --pvclaimbinder-sync-period=1s --controllers=persistentvolume-binder,pvc-protection")
	const kubectl = "kubectl --namespace volumes "
	for _, name := range []string{"data", "d-db-1"} {
		s.create(t, "volumes", fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolume,
 metadata: {name: %s, annotations: {pv.kubernetes.io/provisioned-by: example.com}}, spec: {capacity: {storage: 1Gi},
 accessModes: [ReadWriteOnce], csi: {driver: example.com, volumeHandle: %[1]s}, persistentVolumeReclaimPolicy: Delete,
 claimRef: {namespace: volumes, name: %[1]s}}}`, name))
	}
	r := s.release(t, "")
	files := chartFiles()
	files["templates/set.yaml"] = `{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {replicas: 1,
 persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}, volumeClaimTemplates: [` + claim("d", "{}") + `],
 selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}}}`
	files["templates/claim.yaml"] = "{{ if not .Values.drop }}\n" + claim("data", "{}") + "\n{{ end }}"
	r.Archive = helm.Pack(t, files)
	s.apply(t, r)
	s.create(t, "volumes", claim("d-db-1", "{}"))
	const bound = kubectl + "wait pvc data d-db-1 --for=jsonpath={.status.phase}=Bound --timeout=1m"
	const policy = kubectl + "get pv -o jsonpath={.spec.persistentVolumeReclaimPolicy} "
	s.run(t, bound)

	s.run(t, kubectl+"scale statefulset db --replicas=2")
	contains(t, s.plan(t, r), "the repair of chart volumes deletes PersistentVolumeClaim volumes/d-db-1")
	s.apply(t, r)
	contains(t, s.run(t, policy+"d-db-1"), "Retain")

	dropped := r
	dropped.Values = []byte(`{"drop": true}`)
	for _, mistake := range []resource.Resource{dropped, s.removal(t, r)} {
		printed := s.plan(t, mistake)
		contains(t, printed, "PersistentVolumeClaim volumes/data (its data stays in PersistentVolume data)")
		contains(t, s.run(t, policy+"data"), "Delete")
		s.apply(t, mistake)
		contains(t, s.run(t, policy+"data"), "Retain")
		s.follow(t, printed, "To get the data of volumes/data back")
		s.apply(t, r)
		s.run(t, bound)
		s.follow(t, printed, "To delete that volume") // while the volume is bound, this only restores the policy
	}
}

func (s server) unplannedDeletion(t *testing.T) {
	r := s.release(t, "")
	files := chartFiles()
	files["templates/namespace.yaml"] = "{{ if not .Values.drop }}\n" +
		"{apiVersion: v1, kind: Namespace, metadata: {name: tenant}}\n{{ end }}"
	r.Archive = helm.Pack(t, files)
	s.apply(t, r)
	r.Values = []byte(`{"drop": true}`)
	contains(t, r.Bound(nil).Apply(t.Context(), s.env, resource.Observed{}), "deletes Namespace tenant")
	contains(t, s.run(t, "kubectl get namespace tenant"), "Active")

	o, err := r.Observe(t.Context(), s.env)
	if err != nil {
		t.Fatal(err)
	}
	s.apply(t, r.Bound(r.Diff(o)))
	contains(t, s.run(t, "kubectl get namespace tenant"), "Terminating")
}

func (s server) deleteHook(t *testing.T) {
	r := s.release(t, "")
	files := chartFiles()
	files["templates/claim.yaml"] = claim("kept", "{helm.sh/resource-policy: keep}")
	files["templates/cleanup.yaml"] = `{apiVersion: v1, kind: ConfigMap,
 metadata: {name: cleanup, annotations: {helm.sh/hook: post-delete}}}`
	r.Archive = helm.Pack(t, files)
	s.apply(t, r)
	s.create(t, "deletehook", `{apiVersion: v1, kind: PersistentVolume, metadata: {name: kept}, spec: {
 capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], csi: {driver: example.com, volumeHandle: kept},
 persistentVolumeReclaimPolicy: Delete, claimRef: {namespace: deletehook, name: kept}}}`)
	s.run(t, `kubectl --namespace deletehook patch pvc kept -p {"spec":{"volumeName":"kept"}}`)
	contains(t, s.plan(t, s.removal(t, r)), "hooks may delete claims")
	s.apply(t, s.removal(t, r))
	contains(t, s.run(t, "kubectl get pv kept"), "Retain")
}
