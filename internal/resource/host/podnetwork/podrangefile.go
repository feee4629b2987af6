package podnetwork

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/additions"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// PodRangesHere is the placeholder for the Pod CIDRs in the text of a PodRangeFile.
const PodRangesHere = "${ranges}"

// PodRangeFile is a file that contains the Pod CIDRs that the controller manager assigned to the host's node. It
// queries the API with the credentials of the kubelet, which may read its own Node. Apply waits up to two minutes for
// the node to be registered and to have Pod CIDRs.
type PodRangeFile struct {
	Path string `json:"path"`
	// Node is the name of the node.
	Node string `json:"node"`
	// API is accessed with the kubelet's credentials.
	API kubeapi.API `json:"api"`
	// Text is the file's template, which contains PodRangesHere once. The placeholder is replaced with the Pod CIDRs in
	// the format of the host-local plugin: [[{"subnet":"10.244.1.0/24"}]].
	Text string `json:"text"`
}

// ID is named after the path.
func (f PodRangeFile) ID() resource.ID { return resource.ID{Kind: "pod-range-file", Name: f.Path} }

// Keeps returns the file's path, so that its original content is saved.
func (f PodRangeFile) Keeps() []string { return []string{f.Path} }

// file returns the file resource with the Pod CIDRs filled in.
func (f PodRangeFile) file(ranges string) files.File {
	return files.NewFile(f.Path, strings.Replace(f.Text, PodRangesHere, ranges, 1)).KeepingAdditions(additions.CNIChain)
}

// Observe observes the file and records the node's Pod CIDRs ("ranges", empty if it has none yet). While the API is
// unreachable, it uses the CIDRs in the file, provided that the rest of the file matches the template.
func (f PodRangeFile) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	ranges, apiErr := f.ranges(ctx, env)
	if apiErr != nil {
		written, err := f.written(env)
		switch {
		case err != nil:
			return resource.Observed{}, err
		case written != "":
			ranges = written
		case f.API.NotCreatedYet(apiErr), errors.Is(apiErr, fs.ErrNotExist): // the kubelet has no credentials yet
		default:
			return resource.Observed{}, apiErr
		}
	}
	return f.observeWith(ctx, env, ranges)
}

// Recheck implements resource.Rechecked. It uses the CIDRs in the file, so that it needs no API server.
func (f PodRangeFile) Recheck(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	ranges, err := f.written(env)
	if err != nil {
		return resource.Observed{}, err
	}
	return f.observeWith(ctx, env, ranges)
}

func (f PodRangeFile) observeWith(ctx context.Context, env *resource.Env, ranges string) (resource.Observed, error) {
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

// ranges returns the node's Pod CIDRs in the file's format, or "" if it has none yet.
func (f PodRangeFile) ranges(ctx context.Context, env *resource.Env) (string, error) {
	c, err := kubenode.AsKubelet(ctx, env, f.API, f.Node)
	if err != nil {
		return "", err
	}
	node, err := c.Node(ctx, f.Node, kube.Cached)
	if kube.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", kubeapi.MarkTransient(fmt.Errorf("reading node %s: %w", f.Node, err))
	}

	list := kubenode.PodRanges(node)
	if len(list) == 0 {
		return "", nil
	}

	var sets [][]map[string]string // a Pod gets one address from each set
	for _, r := range list {
		sets = append(sets, []map[string]string{{"subnet": r}})
	}
	b, err := json.Marshal(sets)
	return string(b), err
}

// written returns the Pod CIDRs in the existing file, or "" if the rest of the file does not match the template.
func (f PodRangeFile) written(env *resource.Env) (string, error) {
	content, err := resource.ReadIfExists(env, f.Path)
	if err != nil {
		return "", err
	}
	before, after, _ := strings.Cut(f.Text, PodRangesHere)
	rest, ok := strings.CutPrefix(string(content), before)
	ranges, same := strings.CutSuffix(rest, after)
	if !ok || !same || !json.Valid([]byte(ranges)) {
		return f.rewritten(content), nil
	}
	return ranges, nil
}

// rewritten is like written, for a CNI configuration that another program has reformatted or extended.
func (f PodRangeFile) rewritten(content []byte) string {
	var list struct {
		Plugins []struct {
			IPAM struct{ Ranges json.RawMessage }
		}
	}
	settings, err := additions.CNIChain.Settings(content)
	if err != nil || json.Unmarshal(settings, &list) != nil {
		return ""
	}

	var ranges bytes.Buffer
	if json.Compact(&ranges, list.Plugins[0].IPAM.Ranges) != nil ||
		f.file(ranges.String()).Own.Digest != resource.DigestOf(settings) {
		return ""
	}
	return ranges.String()
}

// Diff compares the file with the template filled with the node's Pod CIDRs, which may not be known yet.
func (f PodRangeFile) Diff(o resource.Observed) []resource.Change {
	const why = "with the Pod CIDRs that are assigned to the node when it registers"
	ranges := o.Value("ranges")
	switch {
	case ranges != "":
		return f.file(ranges).Diff(o)
	case o.State == resource.Absent:
		return []resource.Change{{What: resource.WhatPresent, Old: "absent", New: "present", Why: why}}
	}
	return []resource.Change{{What: resource.WhatContent, Why: why}}
}

// Apply waits for the node's Pod CIDRs, and writes the file.
func (f PodRangeFile) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	ranges, err := f.waitForRanges(ctx, env)
	if err != nil {
		return err
	}
	return f.file(ranges).Apply(ctx, env, o)
}

// waitForRanges waits until the node has Pod CIDRs.
func (f PodRangeFile) waitForRanges(ctx context.Context, env *resource.Env) (ranges string, err error) {
	why, err := resource.Poll(ctx, env, kubenode.RegisterPause, kubenode.RegisterTime,
		func(ctx context.Context) (string, error) {
			ranges, err = f.ranges(ctx, env)
			_, transient := errors.AsType[resource.TransientError](err)
			switch {
			case err == nil && ranges == "":
				return fmt.Sprintf("node %s has no Pod CIDR yet", f.Node), nil
			case transient, errors.Is(err, fs.ErrNotExist): // the API is unreachable, or the kubelet has no credentials
				return err.Error(), nil
			}
			return "", err
		})
	if err == nil && why != "" {
		err = fmt.Errorf(
			"timed out after %s waiting for the Pod CIDR of node %s: %s. kube-controller-manager assigns it "+
				"(--allocate-node-cidrs); check its log, for example for whether network.podRanges is exhausted", kubenode.RegisterTime, f.Node, why)
	}
	return ranges, err
}

// Undo restores the original file.
func (f PodRangeFile) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	return files.PutBack(env, f.Path, previous)
}
