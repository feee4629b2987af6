package cluster

import (
	"errors"
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// LocatePatches records the line of each patch in the cluster file, for errors that only a plan can find.
func (c *Cluster) LocatePatches(name string, content []byte) {
	if len(c.Patches) == 0 {
		return
	}
	fields := map[string]error{}
	for i := range c.Patches {
		fields[patchField(i)] = errors.New("") // only the position is needed
	}
	c.patchLines = map[string]string{}
	for _, p := range v1alpha1.Locate(name, content, fields) {
		c.patchLines[p.Field] = fmt.Sprintf("%s:%d: ", p.File, p.Line)
	}
}

// PatchName returns the name of a patch for messages, with its line if that is known: "cluster.yaml:12: patches[0]".
func (c *Cluster) PatchName(index int) string {
	return c.patchLines[patchField(index)] + patchField(index)
}

func patchField(index int) string { return fmt.Sprintf("patches[%d]", index) }
