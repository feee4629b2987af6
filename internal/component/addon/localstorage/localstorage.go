// Package localstorage plans local-path-provisioner, which creates PersistentVolumes as directories on the nodes. It
// derives steps from the cluster model and the bundle and performs no I/O.
package localstorage

import (
	_ "embed"
	"encoding/json"
	"fmt"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

var (
	//go:embed upstream.yaml
	upstream string
	//go:embed local-path.yaml
	manifest string
)

// helperPod is the template of the Pods that create and delete directories. The provisioner assigns them to nodes.
const helperPod = `apiVersion: v1
kind: Pod
metadata:
  name: helper-pod
spec:
  priorityClassName: system-node-critical
  automountServiceAccountToken: false
  tolerations:
  - operator: Exists
  containers:
  - name: helper-pod
    image: %q
    imagePullPolicy: IfNotPresent
`

// Steps returns the step that deploys local-path-provisioner, or the findings that block it.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	return addons.LocalStorage().Steps(in, content)
}

// content returns the manifests of local-path-provisioner, and the values for their template. Addon.Steps has already
// checked that the bundle has the images.
func content(in component.Context) addons.Content {
	provisioner, _ := in.Bundle.Image("rancher/local-path-provisioner")
	busybox, _ := in.Bundle.Image("library/busybox")
	directory, _ := json.Marshal(in.Cluster.Addons.LocalStorage.Directory) // encoding a string cannot fail
	config := fmt.Sprintf(`{"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": [%s]}]}`, directory)
	helper := fmt.Sprintf(helperPod, busybox.Name) // the Pod that runs the setup and teardown scripts of a volume
	// The provisioner reads its configuration only at startup. A digest in its Pod template restarts it on a change.
	digest := resource.DigestOf([]byte(config + helper))

	// The provisioner's token can start a Pod on any node, with any of that host's directories.
	nodes, nodeAffinity := component.TrustedNodes(in.Cluster)
	if nodeAffinity == nil {
		nodes = addons.Nodes(in.Cluster) // stay off the tainted workers
	}

	return addons.Content{Upstream: upstream, Manifest: manifest, Rollouts: rollouts(in.Cluster, in.API),
		Controllers: []string{"rancher.io/local-path"}, Needs: []plan.Goal{component.PlanesAreNodes},
		Values: map[string]any{
			"image": provisioner.Name, "config": config, "helperPod": helper,
			"digest":      digest,
			"setup":       "#!/bin/sh\nset -eu\nmkdir -m 0777 -p \"$VOL_DIR\"\n",
			"teardown":    "#!/bin/sh\nset -eu\nrm -rf \"$VOL_DIR\"\n",
			"tolerations": addons.ControllerTolerations(nodes), "nodeAffinity": nodeAffinity,
		}}
}
