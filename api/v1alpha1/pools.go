package v1alpha1

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// Pool holds the settings of the hosts that name it, where they differ from the cluster's.
type Pool struct {
	// Name of the pool, a DNS label. Its nodes have it in the label kubewright.dev/pool.
	Name string `json:"name"`
	// Labels for the pool's Nodes. A host's own label with the same key wins.
	Labels map[string]string `json:"labels,omitempty"`
	// Taints for the pool's Nodes. A host's own taint with the same key and effect wins.
	Taints []Taint `json:"taints,omitempty"`
	// Kubelet is merged over the top-level kubelet. clusterDNS cannot differ between pools.
	Kubelet Kubelet `json:"kubelet,omitempty,omitzero"`
	// Runtime is merged over the top-level runtime. Handlers are added, and a proxy replaces the cluster's.
	Runtime Runtime `json:"runtime,omitempty,omitzero"`
	// HostPreparation is merged over the top-level hostPreparation. Packages, kernel modules and host aliases are
	// added. shareBundle cannot differ between pools.
	HostPreparation HostPreparation `json:"hostPreparation,omitempty,omitzero"`
	// Files are copied to the pool's hosts in addition to the top-level files, and replace those with the same path.
	Files []File `json:"files,omitempty"`
	// Rollout is merged over the top-level rollout. A command replaces the cluster's, and [] turns it off.
	Rollout Rollout `json:"rollout,omitempty,omitzero"`
}

// PoolOf returns the pool of a host, or nil if it has none. In a parsed cluster, the pool's Kubelet, Runtime and
// HostPreparation include what they inherit, and the host's Labels and Taints include the pool's.
func (c *Cluster) PoolOf(h Host) *Pool {
	for i := range c.Pools {
		if h.Pool != "" && c.Pools[i].Name == h.Pool {
			return &c.Pools[i]
		}
	}
	return nil
}

// KubeletOf returns the kubelet settings of a host.
func (c *Cluster) KubeletOf(h Host) Kubelet {
	if p := c.PoolOf(h); p != nil {
		return p.Kubelet
	}
	return c.Kubelet
}

// PreparationOf returns the operating system settings of a host.
func (c *Cluster) PreparationOf(h Host) HostPreparation {
	if p := c.PoolOf(h); p != nil {
		return p.HostPreparation
	}
	return c.HostPreparation
}

// Scopes yields the top-level settings as a pool without a name, and then each pool. Each comes with the prefix of its
// field paths: "" or, for example, "pools[0].".
func (c *Cluster) Scopes(yield func(prefix string, p Pool) bool) {
	if !yield("", Pool{Kubelet: c.Kubelet, Runtime: c.Runtime, HostPreparation: c.HostPreparation, Files: c.Files}) {
		return
	}
	for i, p := range c.Pools {
		if !yield(poolPrefix(i), p) {
			return
		}
	}
}

const defaultKubeletRoot = "/var/lib/kubelet"

// Root returns RootDir or its default.
func (k Kubelet) Root() string { return cmp.Or(k.RootDir, defaultKubeletRoot) }

func poolPrefix(i int) string { return fmt.Sprintf("pools[%d].", i) }

// withoutPool returns the top-level field that a pool's field overrides. It returns other paths unchanged.
func withoutPool(field string) string {
	if strings.HasPrefix(field, "pools[") {
		_, field, _ = strings.Cut(field, ".")
	}
	return field
}

// inherit completes the section of a pool at field, to which own points, with the cluster's section.
func inherit[T any](d *document, field string, own *T, cluster T) {
	d.inheritValue(field, reflect.ValueOf(own).Elem(), reflect.ValueOf(cluster))
}

// inheritValue completes pool, the value of a pool's field, with cluster, the top-level value of the same field. A
// field that the pool does not set is copied. Structs and maps are merged, and runtime handlers and the lists in
// hostPreparation are combined. For any other field, the pool's value stays.
func (d *document) inheritValue(field string, pool, cluster reflect.Value) {
	if !d.isSet(field) {
		pool.Set(cluster)
		return
	}

	setInPool := func(value any) { pool.Set(reflect.ValueOf(value)) }
	switch base := cluster.Interface().(type) {
	case Proxy:
		return // the cluster's credentials must not reach another proxy
	case PackageManager:
		// The cluster's suite and key belong to its source, so a pool with another source inherits only the packages.
		if source := pool.Interface().(PackageManager).Source; source != "" && source != base.Source {
			cluster = reflect.ValueOf(PackageManager{Packages: base.Packages})
		}
	case Runtime:
		// The cluster's root directory belongs to its runtime, so a pool with another runtime does not inherit it.
		if name := pool.Interface().(Runtime).Name; name != "" && name != cmp.Or(base.Name, Containerd) {
			base.Root = ""
			cluster = reflect.ValueOf(base)
		}
	case map[string]any:
		setInPool(kubeyaml.Merge(base, pool.Interface().(map[string]any)))
	case map[string]string:
		setInPool(overlay(pool.Interface().(map[string]string), base))
	case []RuntimeHandler:
		setInPool(union(pool.Interface().([]RuntimeHandler), base, func(h RuntimeHandler) string { return h.Name }))
	case []HostAlias:
		setInPool(union(pool.Interface().([]HostAlias), base, func(a HostAlias) string { return fmt.Sprint(a) }))
	case []string:
		if strings.HasPrefix(withoutPool(field), "hostPreparation.") {
			setInPool(union(pool.Interface().([]string), base, func(s string) string { return s }))
		}
	}

	// A struct inherits field by field from cluster, which the cases above may have reduced.
	if pool.Kind() == reflect.Struct {
		for name, i := range fieldsOf(pool.Type()) {
			d.inheritValue(join(field, name), pool.Field(i), cluster.Field(i))
		}
	}
}

// overlay returns the entries of own, and those of inherited that have other keys. It modifies neither.
func overlay(own, inherited map[string]string) map[string]string {
	if len(own) == 0 {
		return inherited
	}
	all := map[string]string{}
	maps.Copy(all, inherited)
	maps.Copy(all, own)
	return all
}

// union is like overlay for lists. The entries of own come first, so their indexes still match the file.
func union[T any](own, inherited []T, key func(T) string) []T {
	taken := map[string]bool{}
	for _, entry := range own {
		taken[key(entry)] = true
	}
	all := slices.Clone(own)
	for _, entry := range inherited {
		if !taken[key(entry)] {
			all = append(all, entry)
		}
	}
	return all
}

// setPoolDefaults fills in the defaults of each pool, and gives its labels and taints to its hosts.
func (c *Cluster) setPoolDefaults() {
	for i := range c.Pools {
		p := &c.Pools[i]
		p.HostPreparation.setDefaults()
		p.Runtime.setDefaults()
		setFileDefaults(p.Files)
	}

	for i := range c.Hosts {
		h := &c.Hosts[i]
		if p := c.PoolOf(*h); p != nil {
			h.Labels = overlay(h.Labels, p.Labels)
			h.Taints = union(h.Taints, p.Taints, func(t Taint) string { return t.Key + ":" + string(t.Effect) })
		}
	}
}
