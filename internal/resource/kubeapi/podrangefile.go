package kubeapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// PodRangesHere is where the Pod CIDRs come in the text of a PodRangeFile.
const PodRangesHere = "${ranges}"

// PodRangeFile is a file with the Pod CIDRs that the controller manager gave to the node of a machine. The API is
// asked with the credentials of the machine's kubelet, which may read its own node. Applying it waits until the node is
// registered and has its Pod CIDRs, two minutes at most.
type PodRangeFile struct {
	Path string `json:"path"`
	// Node is its name.
	Node string `json:"node"`
	// API is how the machine reaches it; its kubeconfig is the kubelet's.
	API API `json:"api"`
	// Text of the file, with PodRangesHere in it once: there the Pod CIDRs come as the plugin host-local has them,
	// [[{"subnet":"10.244.1.0/24"}]].
	Text string `json:"text"`
}

// ID is the path.
func (f PodRangeFile) ID() resource.ID { return resource.ID{Kind: "pod-range-file", Name: f.Path} }

// Keeps is what the file held before.
func (f PodRangeFile) Keeps() []string { return []string{f.Path} }

// file is what it is with the Pod CIDRs.
func (f PodRangeFile) file(ranges string) files.File {
	return files.NewFile(f.Path, strings.Replace(f.Text, PodRangesHere, ranges, 1))
}

// Observe looks at the file, and which Pod CIDRs the node has ("ranges"; empty if it has none yet). While no API server
// answers, those of the file hold, if it is as it shall be but for them.
func (f PodRangeFile) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	ranges, failed := f.ranges(ctx, env)
	if failed != nil {
		written, err := f.written(env)
		switch {
		case err != nil:
			return resource.Observed{}, err
		case written != "":
			ranges = written
		case f.API.unmade(failed), errors.Is(failed, fs.ErrNotExist): // the kubelet has no credentials yet
		default:
			return resource.Observed{}, failed
		}
	}
	o, err := f.file(ranges).Observe(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	if o.Values == nil {
		o.Values = map[string]string{}
	}
	o.Values["ranges"] = ranges
	return o, nil
}

// ranges are those of the node, as they stand in the file; empty if it has none yet.
func (f PodRangeFile) ranges(ctx context.Context, env *resource.Env) (string, error) {
	c, err := f.API.asKubelet(ctx, env, f.Node)
	if err != nil {
		return "", err
	}
	node, err := c.GetCached(ctx, nodeRef(f.Node))
	if kube.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", passing(fmt.Errorf("reading the node %s: %w", f.Node, err))
	}
	list := podRanges(node)
	if len(list) == 0 {
		return "", nil
	}
	var sets [][]map[string]string // a Pod gets an address of each
	for _, r := range list {
		sets = append(sets, []map[string]string{{"subnet": r}})
	}
	b, err := json.Marshal(sets)
	return string(b), err
}

// podRanges are the Pod CIDRs of a node, the first family first.
func podRanges(node *unstructured.Unstructured) []string {
	list, _, _ := unstructured.NestedStringSlice(node.Object, "spec", "podCIDRs")
	if one, _, _ := unstructured.NestedString(node.Object, "spec", "podCIDR"); len(list) == 0 && one != "" {
		return []string{one}
	}
	return list
}

// written are the Pod CIDRs of the file that is there; none if it is not as it shall be but for them.
func (f PodRangeFile) written(env *resource.Env) (string, error) {
	content, err := resource.ReadIfThere(env, f.Path)
	if err != nil {
		return "", err
	}
	before, after, _ := strings.Cut(f.Text, PodRangesHere)
	rest, ok := strings.CutPrefix(string(content), before)
	ranges, same := strings.CutSuffix(rest, after)
	if !ok || !same || !json.Valid([]byte(ranges)) {
		return "", nil
	}
	return ranges, nil
}

// Diff compares the file with what it is with the node's Pod CIDRs; what these will be may not be known yet.
func (f PodRangeFile) Diff(o resource.Observed) []resource.Change {
	const why = "with the Pod CIDRs that the node is given when it is registered"
	ranges := o.Value("ranges")
	switch {
	case ranges != "":
		return f.file(ranges).Diff(o)
	case o.State == resource.Absent:
		return []resource.Change{{What: "present", Old: "absent", New: "present", Why: why}}
	}
	return []resource.Change{{What: "content", Why: why}}
}

// Apply waits for the node's Pod CIDRs, and writes the file.
func (f PodRangeFile) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	ranges, err := f.given(ctx, env)
	if err != nil {
		return err
	}
	return f.file(ranges).Apply(ctx, env, o)
}

// given waits until the node has Pod CIDRs.
func (f PodRangeFile) given(ctx context.Context, env *resource.Env) (ranges string, err error) {
	why, err := resource.Patiently(ctx, env, registerPause, registerTime, func(ctx context.Context) (string, error) {
		ranges, err = f.ranges(ctx, env)
		_, passes := errors.AsType[resource.TransientError](err)
		switch {
		case err == nil && ranges == "":
			return fmt.Sprintf("the node %s has no Pod CIDR yet", f.Node), nil
		case passes, errors.Is(err, fs.ErrNotExist):
			return err.Error(), nil
		}
		return "", err
	})
	if err == nil && why != "" {
		err = fmt.Errorf(
			"within %s the node %s got no Pod CIDR: %s. Controller managers give it (--allocate-node-cidrs); "+
				"what they log says more, "+
				"such as that network.podRanges has no CIDR left", registerTime, f.Node, why)
	}
	return ranges, err
}

// Undo restores what was there.
func (f PodRangeFile) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	return files.PutBack(env, f.Path, previous)
}
