package e2e

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/event"
)

// ledgerObjects names the claim's namespace, so that uninstalling a copy of the release would delete the original
// claim.
const ledgerObjects = `apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: "{{ .Release.Namespace }}"}
spec: {storageClassName: local-path, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ledger}
spec:
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers:
      - name: ledger
        image: "{{ .Values.image }}"
        imagePullPolicy: IfNotPresent
        command: [sh, -c, "sleep 86400"]
        volumeMounts: [{name: data, mountPath: /data}]
`

// installLedger applies a chart that has a volume on local storage.
func (a applications) installLedger(t *testing.T) {
	t.Helper()
	a.writeFile(t, "ledger/Chart.yaml", "apiVersion: v2\nname: ledger\nversion: 1.0.0\n")
	a.writeFile(t, "ledger/templates/ledger.yaml", ledgerObjects)
	a.declare(t, fmt.Sprintf("charts:\n- {name: ledger, chart: ./ledger, namespace: ledger, timeout: 2m, "+
		"values: {image: %q}}", a.busybox))
	a.converge(t)
}

// cloneRelease copies a release's Secret to another namespace. Both the copy and the original must stay.
func (a applications) cloneRelease(t *testing.T) {
	a.installLedger(t)
	const secret = "secret/sh.helm.release.v1.ledger.v1"
	const identity = "-n ledger pvc/data -o jsonpath='{.metadata.uid}{.metadata.deletionTimestamp}'"
	before := a.kube(t, "get "+identity)
	a.kube(t, "create namespace ledger-copy")
	a.kube(t, "-n ledger get "+secret+" -o yaml | sed '/^  namespace:/d;/^  uid:/d;/^  resourceVersion:/d' | "+
		kubectl+"-n ledger-copy create -f -")
	a.kube(t, "-n ledger-copy create secret generic junk --from-literal=release=junk")
	a.kube(t, "-n ledger-copy label secret junk owner=helm name=junk version=1 kubewright.dev/chart=junk")

	a.converge(t)
	a.shows(t, identity, before)
	a.shows(t, "-n ledger-copy secret/junk "+secret+" -o name", "secret/junk "+secret)
}

// forgetChart applies a cluster file that lacks a chart. With the printed commands, it first gets the chart's data
// back, and then deletes it.
func (a applications) forgetChart(t *testing.T) {
	a.installLedger(t)
	const inPod = "-n ledger exec deployment/ledger -- sh -c "
	a.kube(t, inPod+"'echo balanced >/data/books'")
	volume := a.kube(t, "-n ledger get pvc/data -o jsonpath={.spec.volumeName}")
	directory := a.kube(t, "get pv "+volume+" -o jsonpath={.spec.local.path}")

	a.declare(t, "")
	var warnings string
	for line := range strings.Lines(a.must(t, "apply", "--yes", "--output", "json")) {
		var e event.Event
		if noError(t, json.Unmarshal([]byte(line), &e)); e.Kind == event.Warning {
			warnings += e.Message + "\n"
		}
	}
	mentions(t, warnings, "PersistentVolumeClaim ledger/data", "PersistentVolume "+volume)
	a.runPrinted(t, warnings, "To get the data of ledger/data back")
	a.shows(t, "-n ledger pvc,deployments,secrets -o name", "")
	a.installLedger(t)
	mentions(t, a.kube(t, inPod+`'read line </data/books; echo $line'`), "balanced")

	a.declare(t, "")
	printed := a.converge(t)
	mentions(t, a.on(t, "m1", "cat "+directory+"/books"), "balanced")
	a.runPrinted(t, printed, "To delete that volume")
	a.eventually(t, "the volume to be deleted", fmt.Sprintf(`test ! -e %s && echo "left: [$(%sget pv %s `+
		`--ignore-not-found -o name 2>&1)]"`, directory, kubectl, volume), "left: []")
}

// runPrinted runs the command that an output prints on the line after a phrase.
func (a applications) runPrinted(t *testing.T, output, phrase string) {
	t.Helper()
	m := regexp.MustCompile(phrase + `.*\n +(kubectl .*)`).FindStringSubmatch(output)
	if m == nil {
		t.Fatalf("no command follows %q in:\n%s", phrase, output)
	}
	a.on(t, "m1", "export KUBECONFIG=/etc/kubernetes/admin.conf; "+m[1])
}
