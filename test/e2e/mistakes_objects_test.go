package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// journalSet is a StatefulSet that deletes its claim. Each of its Pods appends a line to a file in the volume.
const journalSet = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: journal}
spec:
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
  selector: {matchLabels: {app: journal}}
  template:
    metadata: {labels: {app: journal}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: journal
        image: IMAGE
        command: [sh, -c, "echo started >>/data/log && touch /ready && sleep 3600"]
        readinessProbe: {exec: {command: [cat, /ready]}, periodSeconds: 1}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
`

// emptyManifestFile checks that a claim survives when the file of its StatefulSet is empty by mistake.
func (a applications) emptyManifestFile(t *testing.T) {
	set := strings.ReplaceAll(journalSet, "IMAGE", a.busybox)
	a.writeFile(t, "journal/namespace.yaml", "apiVersion: v1\nkind: Namespace\nmetadata: {name: journal}\n")
	a.writeFile(t, "journal/set.yaml", set)
	a.declare(t, "manifests:\n- {name: journal, path: journal, namespace: journal, timeout: 2m}")
	a.converge(t)

	a.writeFile(t, "journal/set.yaml", "")
	mentions(t, a.converge(t), "journal/set.yaml", "empty", "1 to remove", "journal/data-journal-0")
	noError(t, poll(t, time.Minute, "the garbage collector", func() error {
		owners := a.kube(t, "-n journal get pods,pvc -o jsonpath='{..ownerReferences[*].kind}'")
		if strings.Contains(owners, "StatefulSet") {
			return fmt.Errorf("the owners are %s", owners)
		}
		return nil
	}))
	a.shows(t, "-n journal pvc/data-journal-0 -o jsonpath='{.status.phase}{..deletionTimestamp}'", "Bound")

	a.writeFile(t, "journal/set.yaml", set)
	a.converge(t)
	mentions(t, a.on(t, "m1", "cat /opt/local-path-provisioner/*_journal_data-journal-0/log"), "started started")
}

// copyCoreDNSConfig checks that copies of a component's object are left alone, although they have its labels.
func (a applications) copyCoreDNSConfig(t *testing.T) {
	for _, edit := range []string{"s/^  namespace: .*/  namespace: default/", "s/^  name: .*/  name: coredns-copy/"} {
		a.kube(t, "-n kube-system get configmap coredns -o yaml --show-managed-fields | "+
			"sed '/^  uid:/d; /^  resourceVersion:/d; "+edit+"' | "+kubectl+"create -f -")
	}
	a.declare(t, "")
	a.converge(t)
	a.shows(t, "configmaps -A -l kubewright.dev/component=dns -o jsonpath='{.items[*].metadata.namespace}'",
		"default kube-system kube-system")
}
