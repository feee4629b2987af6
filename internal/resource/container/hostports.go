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

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// HostPorts restores the hostPort rules of running Pods. The portmap CNI plugin writes them only when a Pod starts, so
// nothing restores them after a firewall flush. HostPorts repeats the runtime's call to portmap; no Pod restarts.
type HostPorts struct{}

// cniBin is the directory of the CNI plugins.
const cniBin = "/opt/cni/bin"

// attachment is the runtime's cached record of a Pod's network (cachedInfo in libcni/api.go of
// containernetworking/cni).
type attachment struct {
	Sandbox      string          `json:"containerId"`
	Config       []byte          `json:"config"`
	Interface    string          `json:"ifName"`
	CNIArgs      [][2]string     `json:"cniArgs"`
	Network      string          `json:"networkName"`
	Namespace    string          `json:"netns"`
	Result       json.RawMessage `json:"result"`
	Capabilities struct {
		PortMappings []json.RawMessage `json:"portMappings"`
	} `json:"capabilityArgs"`

	pod string // "shop/web-0"
}

// portmap returns the configuration that the portmap plugin was called with. It returns nil if the Pod has no host port
// or if another plugin provides it.
func (a attachment) portmap() []byte {
	var list struct{ Plugins []map[string]any }
	var result struct{ CNIVersion string }
	if len(a.Capabilities.PortMappings) == 0 || json.Unmarshal(a.Config, &list) != nil ||
		json.Unmarshal(a.Result, &result) != nil {
		return nil
	}

	for _, p := range list.Plugins {
		if p["type"] == "portmap" {
			// Add the fields that the runtime adds when it calls a plugin of a chain (CNI specification).
			p["name"] = a.Network
			p["cniVersion"] = result.CNIVersion
			p["prevResult"] = a.Result
			p["runtimeConfig"] = a.Capabilities
			config, _ := json.Marshal(p) // cannot fail: all values were decoded from JSON
			return config
		}
	}
	return nil
}

// callPortmap runs a CNI command of the portmap plugin for the attachment.
func (a attachment) callPortmap(ctx context.Context, env *resource.Env, command string) error {
	said, err := env.Exec.Run(ctx, resource.Command{Name: cniBin + "/portmap", Stdin: bytes.NewReader(a.portmap()),
		Env: []string{"CNI_COMMAND=" + command, "CNI_CONTAINERID=" + a.Sandbox, "CNI_NETNS=" + a.Namespace,
			"CNI_IFNAME=" + a.Interface, "CNI_PATH=" + cniBin}})
	if err == nil && said.Code != 0 {
		err = fmt.Errorf("portmap failed: %s", strings.Join(strings.Fields(said.Stdout+said.Stderr), " "))
	}
	return err
}

// cachedHostPorts returns the attachments for which portmap wrote rules, including those of Pods that no longer exist.
func cachedHostPorts(env *resource.Env) []attachment {
	return slices.DeleteFunc(cachedAttachments(env), func(a attachment) bool { return a.portmap() == nil })
}

// cachedAttachments returns the readable records in the runtime's cache.
func cachedAttachments(env *resource.Env) []attachment {
	var list []attachment
	for _, dir := range []string{"/var/lib/cni/results", "/var/lib/cni/cache/results"} { // the second is cri-dockerd's
		names, _ := env.Files.List(dir)
		for _, name := range names {
			var a attachment
			f, err := files.ReadText(env, path.Join(dir, name))
			if err == nil && json.Unmarshal([]byte(f.Text), &a) == nil {
				list = append(list, a)
			}
		}
	}
	return list
}

// withHostPorts returns the attachments of running Pods for which portmap wrote rules, with their Pod names set.
func withHostPorts(ctx context.Context, env *resource.Env) []attachment {
	list := cachedHostPorts(env)
	if len(list) == 0 {
		return nil
	}

	pods, _ := env.CRI.Pods(ctx, nil) // a broken runtime must not block its own repair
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

// withoutRules returns the attachments whose rules are known to be missing. Both portmap backends put the sandbox ID in
// a rule comment. portmap's CHECK command is unsuitable, because it also fails for rules written by another portmap
// version.
func withoutRules(ctx context.Context, env *resource.Env) []attachment {
	list := withHostPorts(ctx, env)
	if len(list) == 0 {
		return nil
	}
	rules, err := env.Output(ctx, "iptables-save", "-t", "nat")
	if err != nil {
		return nil // no rule is known to be missing
	}

	for _, command := range [][]string{{"ip6tables-save", "-t", "nat"}, {"nft", "list", "table", "ip", "cni_hostport"},
		{"nft", "list", "table", "ip6", "cni_hostport"}} {
		more, _ := env.Output(ctx, command[0], command[1:]...) // fails if the table does not exist
		rules += more
	}
	return slices.DeleteFunc(list, func(a attachment) bool { return strings.Contains(rules, a.Sandbox) })
}

// ID returns the same ID on every host.
func (HostPorts) ID() resource.ID { return resource.ID{Kind: "host-ports", Name: "of Pods"} }

// Observe lists the Pods without rules in the value "pods". It never fails, so that a broken runtime does not block its
// own repair.
func (HostPorts) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	pods := lists.Map(withoutRules(ctx, env), func(a attachment) string { return a.pod })
	if len(pods) == 0 {
		return resource.Observed{State: resource.Present}, nil
	}
	slices.Sort(pods)
	return resource.Observed{State: resource.Absent, Values: map[string]string{"pods": strings.Join(pods, ", ")}}, nil
}

// Diff lists the Pods whose rules are missing.
func (HostPorts) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent,
		resource.Change{What: "rules", Why: "the hostPort rules of " + o.Value("pods") + " were flushed"})
}

// Apply calls portmap to write the missing rules.
func (HostPorts) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	for _, a := range withoutRules(ctx, env) {
		if err := a.callPortmap(ctx, env, "ADD"); err != nil {
			return fmt.Errorf("restoring the host ports of Pod %s: %w; delete the Pod to restore them", a.pod, err)
		}
	}
	return nil
}
