package kubeapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// aDeployment is the applied object. anAppliedDeployment is the API server's result, with defaults, status and managed
// fields.
const (
	aDeployment = `
apiVersion: apps/v1
kind: Deployment
metadata:
  name: b
  namespace: a
  labels: {app: b}
  finalizers: [x.org/w, x.org/z]
spec:
  replicas: 2
  selector:
    matchLabels: {app: b}
  template:
    metadata:
      labels: {app: b}
    spec:
      nodeSelector: {kubernetes.io/os: linux}
      tolerations:
      - operator: Exists
      containers:
      - name: c
        image: i:1
        args: [--a, --b]
        env:
        - name: A
          value: one
        - name: B
          value: two
        ports:
        - containerPort: 53
        - containerPort: 53
          protocol: UDP
      volumes:
      - name: v
        emptyDir: {}
`
	anAppliedDeployment = `
apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    deployment.kubernetes.io/revision: "1"
  creationTimestamp: "2026-01-01T00:00:00Z"
  finalizers: [x.org/w, x.org/z]
  generation: 1
  labels: {app: b}
  managedFields:
  - apiVersion: apps/v1
    fieldsType: FieldsV1
    fieldsV1:
      f:metadata:
        f:finalizers:
          v:"x.org/w": {}
          v:"x.org/z": {}
        f:labels:
          f:app: {}
      f:spec:
        f:replicas: {}
        f:selector: {}
        f:template:
          f:metadata:
            f:labels:
              f:app: {}
          f:spec:
            f:containers:
              k:{"name":"c"}:
                .: {}
                f:args: {}
                f:env:
                  k:{"name":"A"}:
                    .: {}
                    f:name: {}
                    f:value: {}
                  k:{"name":"B"}:
                    .: {}
                    f:name: {}
                    f:value: {}
                f:image: {}
                f:name: {}
                f:ports:
                  k:{"containerPort":53,"protocol":"TCP"}:
                    .: {}
                    f:containerPort: {}
                  k:{"containerPort":53,"protocol":"UDP"}:
                    .: {}
                    f:containerPort: {}
                    f:protocol: {}
            f:nodeSelector: {}
            f:tolerations: {}
            f:volumes:
              k:{"name":"v"}:
                .: {}
                f:emptyDir: {}
                f:name: {}
    manager: kubewright
    operation: Apply
    time: "2026-01-01T00:00:00Z"
  - apiVersion: apps/v1
    fieldsType: FieldsV1
    fieldsV1:
      f:metadata:
        f:annotations:
          .: {}
          f:deployment.kubernetes.io/revision: {}
      f:status:
        f:observedGeneration: {}
    manager: kube-controller-manager
    operation: Update
    subresource: status
    time: "2026-01-01T00:00:01Z"
  name: b
  namespace: a
  resourceVersion: "77"
  uid: 6a1ab2a5-0000-0000-0000-000000000000
spec:
  progressDeadlineSeconds: 600
  replicas: 2
  revisionHistoryLimit: 10
  selector:
    matchLabels: {app: b}
  strategy:
    rollingUpdate: {maxSurge: 25%, maxUnavailable: 25%}
    type: RollingUpdate
  template:
    metadata:
      labels: {app: b}
    spec:
      containers:
      - args: [--a, --b]
        env:
        - name: A
          value: one
        - name: B
          value: two
        image: i:1
        imagePullPolicy: IfNotPresent
        name: c
        ports:
        - containerPort: 53
          protocol: TCP
        - containerPort: 53
          protocol: UDP
        resources: {}
        terminationMessagePath: /dev/termination-log
        terminationMessagePolicy: File
      dnsPolicy: ClusterFirst
      nodeSelector: {kubernetes.io/os: linux}
      restartPolicy: Always
      schedulerName: default-scheduler
      securityContext: {}
      terminationGracePeriodSeconds: 30
      tolerations:
      - operator: Exists
      volumes:
      - emptyDir: {}
        name: v
status:
  observedGeneration: 1
`
)

// The dry run is skipped only if the live object proves that nothing would change.
func TestObjectIsTriedOnlyIfItMayChange(t *testing.T) {
	type change []string // pairs of old and new text
	for _, c := range []struct {
		name       string
		live, want change
		tried      bool
	}{
		{name: "unchanged since the apply"},
		{name: "changed by kubectl edit", live: change{"        image: i:1", "        image: i:2",
			"                f:image: {}\n", ""}, tried: true},
		{name: "changed without a change of ownership", live: change{"        image: i:1", "        image: i:2"},
			tried: true},
		{name: "changed by kubectl edit, and back", live: change{"                f:image: {}\n", ""}},
		{name: "another value is wanted", want: change{"i:1", "i:2"}, tried: true},
		{name: "a number changed", live: change{"  replicas: 2", "  replicas: 3"}, tried: true},
		{name: "a string instead of a number", want: change{"replicas: 2", `replicas: "2"`}, tried: true},
		{name: "gone", live: change{"        image: i:1\n", ""}, tried: true},
		{name: "a label is not wanted any more", want: change{"  labels: {app: b}\n  finalizers", "  finalizers"},
			tried: true},
		{name: "a field is not wanted any more", want: change{"  replicas: 2\n", ""}, tried: true},
		{name: "an item is not wanted any more", want: change{"        - name: B\n          value: two\n", ""},
			tried: true},
		{name: "a field of an item is not wanted any more", want: change{"          protocol: UDP\n", ""}, tried: true},
		{name: "a defaulted field of an item is not wanted any more", live: change{
			`k:{"containerPort":53,"protocol":"TCP"}:
                    .: {}
`, `k:{"containerPort":53,"protocol":"TCP"}:
                    .: {}
                    f:protocol: {}
`}, tried: true},
		{name: "a finalizer is not wanted any more", want: change{"[x.org/w, x.org/z]", "[x.org/w]"}, tried: true},
		{name: "a list that is owned itself", live: change{"        f:finalizers:\n",
			"        f:finalizers:\n          .: {}\n"}},
		{name: "another finalizer is wanted", want: change{"[x.org/w, x.org/z]", "[x.org/w, x.org/v]"}, tried: true},
		{name: "a wanted item was added by another manager", live: change{`                  k:{"name":"B"}:
                    .: {}
                    f:name: {}
                    f:value: {}
`, ""}},
		{name: "a wanted item was added by another manager, with extra fields", live: change{`                  k:{"name":"B"}:
                    .: {}
                    f:name: {}
                    f:value: {}
`, "", "          value: two", "          value: two\n          valueFrom: {}"}, tried: true},
		{name: "others added an item", live: change{"          value: two",
			"          value: two\n        - name: C\n          value: three"}, tried: true},
		{name: "others changed the order of items",
			live: change{"        - name: A\n          value: one\n        - name: B\n          value: two\n",
				"        - name: B\n          value: two\n        - name: A\n          value: one\n"}, tried: true},
		{name: "another order is wanted", want: change{"[--a, --b]", "[--b, --a]"}, tried: true},
		{name: "others added a label", live: change{"  labels: {app: b}\n  managed",
			"  labels: {app: b, x: z}\n  managed"}},
		{name: "a default is wanted, too", want: change{"  replicas: 2",
			"  replicas: 2\n  revisionHistoryLimit: 10\n" +
				"  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 25%, maxUnavailable: 25%}}"}},
		{name: "a part of a default is wanted, too", want: change{"  replicas: 2",
			"  replicas: 2\n  strategy: {type: RollingUpdate}"}, tried: true},
		{name: "more is wanted", want: change{"  replicas: 2", "  replicas: 2\n  paused: true"}, tried: true},
		{name: "an explicit null", want: change{"  replicas: 2", "  replicas: 2\n  paused: null"},
			tried: true},
		{name: "an atomic field has extra keys", live: change{"nodeSelector: {kubernetes.io/os: linux}",
			"nodeSelector: {kubernetes.io/os: linux, disk: ssd}"}, tried: true},
		{name: "another manager's atomic field has extra keys", live: change{"nodeSelector: {kubernetes.io/os: linux}",
			"nodeSelector: {kubernetes.io/os: linux, disk: ssd}",
			"            f:nodeSelector: {}\n", ""}, tried: true},
		{name: "an empty field has extra keys", live: change{"emptyDir: {}\n        name",
			"emptyDir: {medium: Memory}\n        name"}, tried: true},
		{name: "an item of an atomic list has extra keys", live: change{"- operator: Exists",
			"- operator: Exists\n        effect: NoSchedule"}, tried: true},
		{name: "no managedFields", live: change{"  managedFields:\n", "  forgotten:\n"}, tried: true},
		{name: "applied by another manager", live: change{"    manager: kubewright", "    manager: kubectl"},
			tried: true},
		{name: "owned through an update, not an apply", live: change{"    manager: kubewright\n    operation: Apply",
			"    manager: kubewright\n    operation: Update"}, tried: true},
		{name: "also updated by the same manager", live: change{"    manager: kube-controller-manager\n",
			"    manager: kubewright\n"}},
		{name: "its status was applied, too",
			live: change{"    manager: kube-controller-manager\n    operation: Update",
				"    manager: kubewright\n    operation: Apply"}},
		{name: "it was applied twice",
			live: change{"    manager: kube-controller-manager\n    operation: Update\n    subresource: status",
				"    manager: kubewright\n    operation: Apply"}, tried: true},
		{name: "by another version of the API",
			live: change{
				"  - apiVersion: apps/v1\n    fieldsType: FieldsV1\n    fieldsV1:\n      f:metadata:\n" +
					"        f:finalizers",
				"  - apiVersion: apps/v1beta2\n    fieldsType: FieldsV1\n    fieldsV1:\n      f:metadata:\n" +
					"        f:finalizers"}, tried: true},
		{name: "unknown fieldsType",
			live: change{"    fieldsType: FieldsV1\n    fieldsV1:\n      f:metadata:\n        f:finalizers",
				"    fieldsType: FieldsV2\n    fieldsV1:\n      f:metadata:\n        f:finalizers"}, tried: true},
		{name: "nothing is owned", live: change{"    fieldsV1:\n      f:metadata:\n        f:finalizers",
			"    fields:\n      f:metadata:\n        f:finalizers"}, tried: true},
		{name: "unknown list item notation", live: change{`v:"x.org/z": {}`, `i:1: {}`}, tried: true},
		{name: "unknown map field notation", live: change{"          f:app: {}\n      f:spec",
			"          x:app: {}\n      f:spec"}, tried: true},
		{name: "malformed item keys", live: change{`k:{"name":"B"}`, `k:{"name":}`}, tried: true},
		{name: "empty item keys", live: change{`k:{"name":"B"}`, `k:{}`}, tried: true},
		{name: "keys of a missing item", live: change{`k:{"name":"B"}`, `k:{"name":"C"}`}, tried: true},
		{name: "malformed field entry", live: change{"        f:replicas: {}\n", "        f:replicas: 1\n"},
			tried: true},
		{name: "malformed item entry", live: change{`v:"x.org/z": {}`, `v:"x.org/z": 1`}, tried: true},
		{name: "children owned in a string field", live: change{"                f:image: {}\n",
			"                f:image: {f:tag: {}}\n"}, tried: true},
		{name: "two items with the same keys", live: change{"        - name: B\n          value: two\n",
			"        - name: A\n          value: one\n", `k:{"name":"B"}`, `k:{"name":"A", "value":"one"}`},
			want:  change{"        - name: B\n          value: two\n", "        - name: A\n          value: one\n"},
			tried: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			with := func(text string, changes change) string {
				for i := 0; i < len(changes); i += 2 {
					if strings.Count(text, changes[i]) != 1 {
						t.Fatalf("%q occurs %d times, want once", changes[i], strings.Count(text, changes[i]))
					}
					text = strings.Replace(text, changes[i], changes[i+1], 1)
				}
				return text
			}

			a.Put(with(anAppliedDeployment, c.live))
			k := object(t, api, with(aDeployment, c.want))
			o, err := k.Observe(t.Context(), env)
			if err != nil {
				t.Fatal(err)
			}

			if got := hasDryRun(a.Requests()); got != c.tried {
				t.Errorf("dry run sent: %v", got)
			}
			if d := k.Diff(o); len(d) > 0 && !c.tried {
				t.Errorf("changes without a dry run: %v", d)
			}
		})
	}
}

// hasDryRun reports whether any of the requests is a dry run.
func hasDryRun(requests []string) bool {
	return slices.ContainsFunc(requests, func(r string) bool {
		return strings.HasPrefix(r, "PATCH ") && strings.Contains(r, "dryRun=All")
	})
}

func TestSecretIsTriedIfItMayChange(t *testing.T) {
	const (
		want = "{apiVersion: v1, kind: Secret, metadata: {namespace: a, name: b}, type: Opaque, data: {k: dGlnZXI=}}"
		live = `{apiVersion: v1, kind: Secret, metadata: {namespace: a, name: b, managedFields: [{manager: kubewright, operation: Apply, apiVersion: v1, fieldsType: FieldsV1,
			fieldsV1: {"f:data": {"f:k": {}}, "f:type": {}}}]}, type: Opaque, data: {k: dGlnZXI=, theirs: eA==}}`
	)
	for text, is := range map[string]bool{
		want: false,
		strings.Replace(want, "dGlnZXI=", "Y2F0", 1):                                                  true,
		strings.Replace(want, "data: {k: dGlnZXI=}", "stringData: {k: tiger}", 1):                     true,
		strings.Replace(want, "data: {k: dGlnZXI=}", "data: {k: dGlnZXI=}, stringData: {k: lion}", 1): true,
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put(live)
		if _, err := object(t, api, text).Observe(t.Context(), env); err != nil || hasDryRun(a.Requests()) != is {
			t.Errorf("%s: dry run sent: %v; %v", text, !is, err)
		}
	}
}

// After an apply, observing an object needs no dry run until the desired object changes.
func TestObjectThatIsApplied(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	ref := kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: "a", Name: "b"}
	for _, c := range []struct{ want, words string }{
		{"{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b, labels: {x: z}}, data: {k: v, l: w}}",
			"present: absent → present"},
		{"{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b, labels: {x: z}}, data: {k: v}}",
			"data.l: w → none"},
		{"{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b}, data: {k: v}}",
			"metadata.labels.x: z → none"},
	} {
		k := object(t, api, c.want)
		o, err := k.Observe(t.Context(), env)
		if got := resourcetest.FormatChanges(k.Diff(o)); err != nil || got != c.words {
			t.Errorf("got\n%s, %v\nwant\n%s", got, err, c.words)
		}
		if err := k.Apply(t.Context(), env, resource.Observed{}); err != nil {
			t.Fatal(err)
		}
		a.Requests()
		if o, err := k.Observe(t.Context(), env); err != nil || len(k.Diff(o)) > 0 || hasDryRun(a.Requests()) {
			t.Errorf("after it was applied: %v, %v", k.Diff(o), err)
		}
	}

	if o := a.Object(ref); o == nil || len(o.GetLabels()) > 0 {
		t.Errorf("after the last Apply, the object is %v; want it to exist without labels", o)
	}
}
