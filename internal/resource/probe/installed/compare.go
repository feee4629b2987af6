// Package installed compares a host with its own records of what Kubewright installed. It needs no bundle, no cluster
// file and no secrets, and writes nothing.
package installed

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/container/docker"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// State tells how a thing differs from its record. It completes a sentence that starts with the thing's name.
type State string

// The states.
const (
	Missing       State = "is missing"
	Changed       State = "was changed"
	Damaged       State = "is damaged"
	NotRunning    State = "is not running"
	NotExecutable State = "is not executable"
	Failed        State = "has failed"
	Disabled      State = "does not start at boot"
	// OtherAccess is the state of a file of which only the mode or the owner differs.
	OtherAccess State = "has another mode or owner"
)

// Difference is a thing on a host that differs from its record. It contains nothing of a file's content.
type Difference struct {
	Resource resource.ID `json:"resource"`
	// Part names what differs, unless the resource's label does: "image registry.k8s.io/pause:3.10.2".
	Part  string `json:"part,omitempty"`
	State State  `json:"state"`
	// Essential is true if Pods need the thing to start or to be reached, now or after the next restart of a service.
	Essential bool `json:"essential,omitempty"`
	// Blocked explains why an apply cannot restore the thing, and what to do.
	Blocked string `json:"blocked,omitempty"`
}

// Describe returns a sentence about the difference. display names a resource.
func (d Difference) Describe(display func(resource.ID) string) string {
	return cmp.Or(d.Part, display(d.Resource)) + " " + string(d.State)
}

// Comparison is the result of comparing a host with its records.
type Comparison struct {
	Differences []Difference `json:"differences,omitempty"`
	// Overrides lists the settings that are in place, but that other programs override. An apply changes none of them.
	Overrides []Override `json:"overrides,omitempty"`
	// Unknown lists the resources that could not be observed.
	Unknown []Unknown `json:"unknown,omitempty"`
}

// Override describes the drop-ins that override the settings in one file.
type Override struct {
	Message string `json:"message"`
	Remedy  string `json:"remedy"`
}

// Unknown is a resource that could not be observed.
type Unknown struct {
	Resource resource.ID `json:"resource"`
	Why      string      `json:"why"`
	// Err is the error behind Why. It is set only on the host.
	Err error `json:"-"`
}

// Scope selects the kinds of resources to compare.
type Scope int

// The scopes. Each includes the one before it.
const (
	// FilesAndKernel is for a sandboxed process, which can read files but cannot query systemd or the runtime.
	FilesAndKernel Scope = iota
	Everything
)

// includes reports whether the scope covers a resource. No scope covers the kinds that take a slow program to observe,
// such as packages and firewall rules, or Kubewright's own records, which have their own checks.
func (s Scope) includes(r resource.Resource) bool {
	switch r.(type) {
	case files.File, files.Directory, files.Link, files.Block, files.Program, files.OwnProgram, files.HostImage,
		podnetwork.PodRangeFile, kernel.Sysctl, kernel.SysctlFile, kernel.Module, kernel.FstabSwap, kernel.Hostname,
		credential.CA, credential.Certificate, credential.Kubeconfig, credential.SharedFile,
		credential.KubeletIdentity, credential.KubeletBootstrap:
		return true
	case systemd.Unit, kernel.Swap, containerd.Images, crio.Images, docker.Images, collected.Images:
		return s == Everything
	}
	return false
}

// Compare observes the recorded resources in a scope, and returns their differences in the order of the records.
func Compare(ctx context.Context, env *resource.Env, recorded []resource.Resource, scope Scope) Comparison {
	return compare(ctx, env, recorded, scope, func() {})
}

// compare is like Compare, and calls advanced after each observation.
func compare(ctx context.Context, env *resource.Env, recorded []resource.Resource, scope Scope, advanced func(),
) Comparison {
	readOnly := *env
	readOnly.Secret = nil // a join token is the only secret that an observation requests
	needs := needsOf(recorded)

	var result Comparison
	for _, r := range lists.Filter(recorded, scope.includes) {
		o, err := observe(ctx, &readOnly, r)
		advanced()
		if err != nil {
			result.Unknown = append(result.Unknown, Unknown{Resource: r.ID(), Why: err.Error(), Err: err})
			continue
		}
		if file, isFile := r.(files.File); isFile && file.Shared != nil && o.Warning != "" {
			result.Overrides = append(result.Overrides, Override{Message: o.Warning, Remedy: o.Remedy})
		}
		for _, d := range differences(r, o, needs) {
			d.Resource = r.ID()
			d.Blocked = o.Blocked
			d.Essential = d.Essential && d.State != OtherAccess
			result.Differences = append(result.Differences, d)
		}
	}
	return result
}

func observe(ctx context.Context, env *resource.Env, r resource.Resource) (resource.Observed, error) {
	if rechecked, ok := r.(resource.Rechecked); ok {
		return rechecked.Recheck(ctx, env)
	}
	return r.Observe(ctx, env)
}

// differences returns the parts of a resource that differ from its record.
func differences(r resource.Resource, o resource.Observed, needs needs) []Difference {
	changes := lists.Filter(r.Diff(o), func(c resource.Change) bool { return c.What != files.WhatRecord })
	if len(changes) == 0 && o.Blocked == "" {
		return nil
	}

	switch r := r.(type) {
	case files.Program:
		return programDifferences(r, o)
	case containerd.Images, crio.Images, docker.Images:
		return imageDifferences(r, o, changes)
	case systemd.Unit:
		return []Difference{{State: unitState(o, changes), Essential: needs.include(r)}}
	case credential.KubeletIdentity, credential.KubeletBootstrap: // the labels of both describe the first installation
		return []Difference{{Part: "the kubelet's kubeconfig or client certificate", State: fileState(o, changes),
			Essential: true}}
	}
	return []Difference{{State: fileState(o, changes), Essential: needs.include(r)}}
}

func fileState(o resource.Observed, changes []resource.Change) State {
	switch {
	case o.State == resource.Absent:
		return Missing
	case o.Blocked == "" && lists.Count(changes, concernsAccess) == len(changes):
		return OtherAccess
	}
	return Changed
}

// concernsAccess reports whether a change sets the mode or the owner of a file, or of a part such as a key.
func concernsAccess(c resource.Change) bool {
	property, _, _ := strings.Cut(c.What, " ")
	return property == "mode" || property == "owner"
}

func unitState(o resource.Observed, changes []resource.Change) State {
	switch {
	case o.State == resource.Absent:
		return Missing
	case o.Value("active") == "failed":
		return Failed
	case slices.ContainsFunc(changes, func(c resource.Change) bool { return c.Action == resource.Start }):
		return NotRunning
	case o.Value("enabled") == "disabled" || o.Value("enabled") == "masked":
		return Disabled
	}
	return Changed
}

// programDifferences compares the binary and each of its commands separately, because one binary can provide both the
// kubelet and a tool.
func programDifferences(p files.Program, o resource.Observed) (list []Difference) {
	add := func(file string, state State) {
		list = append(list, Difference{Part: "program " + file, State: state, Essential: !isAuxiliary(file)})
	}

	commands := p.Commands
	p.Commands = nil
	ofBinary := p.Diff(o)
	if len(ofBinary) > 0 {
		state := fileState(o, ofBinary)
		if state == OtherAccess && !files.IsExecutable(o) {
			state = NotExecutable
		}
		add(p.Path, state)
	}

	for _, command := range commands {
		p.Commands = []string{command}
		if len(p.Diff(o)) == len(ofBinary) {
			continue
		}
		state := Changed
		if o.Value(command+" type") == "" {
			state = Missing
		}
		add(path.Join(path.Dir(p.Path), command), state)
	}
	return list
}

// imageDifferences returns a difference for each image. An image with another digest or without its pin still runs.
func imageDifferences(r resource.Resource, o resource.Observed, changes []resource.Change) []Difference {
	return lists.Map(changes, func(c resource.Change) Difference {
		name := c.What
		d := Difference{Part: "image " + name, State: Changed}
		if c.Action != resource.Load {
			return d
		}

		d.State = Damaged
		if o.Value(name) == "" {
			d.State = Missing
		}
		d.Essential = isEssentialImage(r, name)
		return d
	})
}
