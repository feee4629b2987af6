package container

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// HostPorts is that running Pods have the rules of their host ports. The CNI plugin portmap writes them once, when a
// Pod starts, so nothing brings them back after a flush. It is called again as the runtime called it; no Pod restarts.
type HostPorts struct{}

// cniBin is where CNI plugins are.
const cniBin = "/opt/cni/bin"

// attachment is what runtimes cache of a Pod's network (cachedInfo in libcni/api.go of containernetworking/cni).
type attachment struct {
	Sandbox      string          `json:"containerId"`
	Config       []byte          `json:"config"`
	Interface    string          `json:"ifName"`
	Network      string          `json:"networkName"`
	Namespace    string          `json:"netns"`
	Result       json.RawMessage `json:"result"`
	Capabilities struct {
		PortMappings []json.RawMessage `json:"portMappings"`
	} `json:"capabilityArgs"`

	pod string // "shop/web-0"
}

// portmap is what that plugin was told; nil if the Pod has no host port, or another plugin provides it.
func (a attachment) portmap() []byte {
	var list struct{ Plugins []map[string]any }
	var result struct{ CNIVersion string }
	if len(a.Capabilities.PortMappings) == 0 || json.Unmarshal(a.Config, &list) != nil ||
		json.Unmarshal(a.Result, &result) != nil {
		return nil
	}
	for _, p := range list.Plugins {
		if p["type"] == "portmap" {
			p["name"], p["cniVersion"] = a.Network, result.CNIVersion
			p["prevResult"], p["runtimeConfig"] = a.Result, a.Capabilities
			config, _ := json.Marshal(p) // all of it came from JSON
			return config
		}
	}
	return nil
}

// withHostPorts are the attachments of running Pods that portmap wrote rules for. The cache outlives Pods.
func withHostPorts(ctx context.Context, env *resource.Env) []attachment {
	var list []attachment
	for _, dir := range []string{"/var/lib/cni/results", "/var/lib/cni/cache/results"} { // the second is cri-dockerd's
		names, _ := env.Files.List(dir)
		for _, name := range names {
			var a attachment
			f, err := files.ReadText(env, path.Join(dir, name))
			if err == nil && json.Unmarshal([]byte(f.Text), &a) == nil && a.portmap() != nil {
				list = append(list, a)
			}
		}
	}
	if len(list) == 0 {
		return nil
	}
	pods, _ := env.CRI.Pods(ctx, nil)
	var running []attachment
	for _, a := range list {
		for _, p := range pods {
			if p.GetId() == a.Sandbox && p.GetState() == cri.PodSandboxState_SANDBOX_READY {
				a.pod = p.GetMetadata().GetNamespace() + "/" + p.GetMetadata().GetName()
				running = append(running, a)
			}
		}
	}
	return running
}

// withoutRules are those that are known to have none. Both backends of portmap name the sandbox in a comment. Its own
// CHECK cannot tell: it also fails for rules that another version of it wrote.
func withoutRules(ctx context.Context, env *resource.Env) []attachment {
	list := withHostPorts(ctx, env)
	if len(list) == 0 {
		return nil
	}
	rules, err := env.Output(ctx, "iptables-save", "-t", "nat")
	if err != nil {
		return nil
	}
	for _, command := range [][]string{{"ip6tables-save", "-t", "nat"}, {"nft", "list", "table", "ip", "cni_hostport"},
		{"nft", "list", "table", "ip6", "cni_hostport"}} {
		more, _ := env.Output(ctx, command[0], command[1:]...) // they fail where there is no such table
		rules += more
	}
	return slices.DeleteFunc(list, func(a attachment) bool { return strings.Contains(rules, a.Sandbox) })
}

// ID is the same on all hosts.
func (HostPorts) ID() resource.ID { return resource.ID{Kind: "host-ports", Name: "of Pods"} }

// Observe finds the Pods without rules: "pods". A broken runtime must not hold up its own repair, so nothing fails.
func (HostPorts) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	var pods []string
	for _, a := range withoutRules(ctx, env) {
		pods = append(pods, a.pod)
	}
	if len(pods) == 0 {
		return resource.Observed{State: resource.Present}, nil
	}
	slices.Sort(pods)
	return resource.Observed{State: resource.Absent, Values: map[string]string{"pods": strings.Join(pods, ", ")}}, nil
}

// Diff names them.
func (HostPorts) Diff(o resource.Observed) []resource.Change {
	if o.State != resource.Absent {
		return nil
	}
	return []resource.Change{{What: "rules", Why: "those of " + o.Value("pods") + " were flushed"}}
}

// Apply has portmap write them.
func (HostPorts) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	for _, a := range withoutRules(ctx, env) {
		said, err := env.Exec.Run(ctx, resource.Command{Name: cniBin + "/portmap", Stdin: bytes.NewReader(a.portmap()),
			Env: []string{"CNI_COMMAND=ADD", "CNI_CONTAINERID=" + a.Sandbox, "CNI_NETNS=" + a.Namespace,
				"CNI_IFNAME=" + a.Interface, "CNI_PATH=" + cniBin}})
		if err == nil && said.Code != 0 {
			err = fmt.Errorf("portmap says %s", strings.Join(strings.Fields(said.Stdout+said.Stderr), " "))
		}
		if err != nil {
			return fmt.Errorf("restoring the host ports of the Pod %s: %w; delete the Pod to get them back", a.pod, err)
		}
	}
	return nil
}
