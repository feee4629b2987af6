package objectrecovery

import (
	"reflect"
	"testing"
)

func TestClean(t *testing.T) {
	const jobLabels = "labels: {app: a, controller-uid: u, batch.kubernetes.io/controller-uid: u}"
	const service = "spec: {clusterIP: 10.0.0.1, clusterIPs: [10.0.0.1], healthCheckNodePort: 3, " +
		"ports: [{nodePort: 1}, {nodePort: 2}]}"
	const claim = "metadata: {annotations: {pv.kubernetes.io/bind-completed: y1, volume.kubernetes.io/selected-node: m}}, " +
		boundClaim
	for _, c := range []struct {
		object       string
		step         step
		fields, want string
	}{
		{"Widget a", step{}, "metadata: {name: a, resourceVersion: r, finalizers: [orphan, example.com/f], " +
			"ownerReferences: [{uid: b}]}, status: {a: b}", "metadata: {name: a, finalizers: [example.com/f]}"},
		{"Job a", step{}, "metadata: {" + jobLabels + "}, spec: {selector: {}, template: {metadata: {" + jobLabels + "}}}",
			"metadata: {labels: {app: a}}, spec: {template: {metadata: {labels: {app: a}}}}"},
		{"Job a", step{}, "spec: {manualSelector: true, selector: {}}",
			"metadata: {}, spec: {manualSelector: true, selector: {}}"},
		{"Pod a", step{}, "spec: {nodeName: m, priority: 0, ephemeralContainers: []}", "metadata: {}, spec: {}"},
		{"Pod a", step{}, `metadata: {managedFields: [{fieldsV1: {"f:spec": {"f:nodeName": {}}}}]}, spec: {nodeName: m}`,
			"metadata: {}, spec: {nodeName: m}"},
		{"Secret a", step{}, "type: kubernetes.io/service-account-token, data: {token: t, own: o}",
			"metadata: {}, type: kubernetes.io/service-account-token, data: {own: o}"},
		{"Secret a", step{}, "data: {token: t}", "metadata: {}, data: {token: t}"},
		{"Service a", step{}, service, "metadata: {}, " + service},
		{"Service a", step{takenAddresses: []string{clusterIP("10.0.0.1"), nodePort(2), nodePort(3)}}, service,
			"metadata: {}, spec: {ports: [{nodePort: 1}, {}]}"},
		{"PersistentVolumeClaim a", step{}, claim,
			"metadata: {annotations: {volume.kubernetes.io/selected-node: m}}, " + boundClaim},
		{"PersistentVolumeClaim a", step{emptyVolume: true}, claim, "metadata: {annotations: {}}, spec: {}"},
		{"PersistentVolume a", step{}, "spec: {claimRef: {name: a, uid: u}}", "metadata: {}, spec: {claimRef: {name: a}}"},
	} {
		c.step.candidate = saved(t, c.object, c.fields)
		got := c.step.saved
		c.step.clean(got)
		if want := parse(t, c.want); !reflect.DeepEqual(got.Object, want.Object) {
			t.Errorf("clean(%s {%s}) = %v; want %v", c.object, c.fields, got.Object, want.Object)
		}
	}
}
