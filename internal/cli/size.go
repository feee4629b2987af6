package cli

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/config/draft"
	"github.com/kubewright/kubewright/internal/config/sizing"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// sizeFlags holds the flags of the size command.
type sizeFlags struct {
	nodes, pods                                    int
	worker, kubeReserved, systemReserved, eviction map[string]string
	output                                         string
}

func newSize() *cobra.Command {
	f := &sizeFlags{}
	c := &cobra.Command{
		Use:   "size",
		Short: "Recommend machine sizes and CIDRs",
		Long: `Recommends the number of control plane nodes, their minimum CPUs and memory, and etcd's disk size for
a cluster with the given number of nodes. It also suggests a Pod CIDR with room for twice as many nodes. The values
come from the etcd and Kubernetes documentation; your actual needs depend on your workloads.

With --worker, it also shows a worker's allocatable resources: what remains for Pods after system and Kubernetes
reservations and eviction thresholds.

The output is a valid cluster file with example names and addresses. The recommendations are comments at the top.`,
		Example: `  kubewright size --nodes 200
  kubewright size --nodes 200 >cluster.yaml
  kubewright size --nodes 50 --pods 30 --output json
  kubewright size --nodes 20 --worker cpu=32,memory=64Gi,disk=100Gi \
    --kube-reserved cpu=1,memory=2Gi,disk=1Gi \
    --system-reserved cpu=1,memory=1Gi,disk=1Gi --eviction memory=500Mi,disk=10%`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := cmdline.CheckOutput(f.output); err != nil {
				return err
			}
			if !c.Flags().Changed("nodes") {
				return cmdline.Usagef("specify the number of nodes, such as --nodes 20")
			}

			size, err := sizing.For(f.nodes, f.pods)
			if err != nil {
				return cmdline.Usage(err)
			}

			kubelet, allocatable, err := f.kubelet(c.Flags().Changed("eviction"))
			if err != nil {
				return cmdline.Usage(err)
			}
			if f.output == "json" {
				return printJSON(c, struct {
					sizing.Size
					Allocatable map[string]string `json:"allocatable,omitempty"`
				}{Size: size, Allocatable: allocatable})
			}

			in := exampleCluster(size)
			in.Version = newestKubernetes(c.Context())
			in.Kubelet = kubelet
			file, err := draft.File(in)
			if err != nil {
				return draftError(in, err)
			}
			return report.Sizing(c.OutOrStdout(), size, f.pods, allocatable, clusterFile, file)
		},
	}

	p := c.Flags()
	p.IntVar(&f.nodes, "nodes", 0,
		fmt.Sprintf("number of nodes, including control plane nodes, 1 to %d", sizing.MaxNodes))
	p.IntVar(&f.pods, "pods", 110, "maximum number of Pods per node, 1 to 1000")
	p.StringToStringVar(&f.worker, "worker", nil, "capacity of a worker: cpu, memory and disk")
	p.StringToStringVar(&f.kubeReserved, "kube-reserved", nil,
		"resources reserved for Kubernetes, as in kubelet.kubeReserved")
	p.StringToStringVar(&f.systemReserved, "system-reserved", nil,
		"resources reserved for the system, as in kubelet.systemReserved")
	p.StringToStringVar(&f.eviction, "eviction", map[string]string{"memory": "100Mi", "disk": "10%"},
		"hard eviction thresholds, as in kubelet.evictionHard")
	p.StringVarP(&f.output, "output", "o", "text", "output format: text or json")
	return c
}

// diskResource is the Kubernetes resource name for a node's local disk space.
const diskResource = "ephemeral-storage"

// kubelet returns the kubelet settings for the cluster file, and a worker's allocatable resources (nil without
// --worker). The settings include eviction thresholds only if withEviction is true, that is, the user passed
// --eviction.
func (f *sizeFlags) kubelet(withEviction bool) (settings v1alpha1.Kubelet, allocatable map[string]string, err error) {
	var noPercentages map[string]resource.Quantity // without totals, parseQuantities accepts only absolute amounts
	capacity, err := parseQuantities("--worker", f.worker, noPercentages)
	if err != nil {
		return settings, nil, err
	}

	for _, name := range []string{"cpu", "memory", diskResource} {
		if _, given := capacity[name]; !given && len(f.worker) > 0 {
			return settings, nil, errors.New("--worker: expected cpu, memory and disk")
		}
	}

	node := sizing.Node{CPU: capacity["cpu"], Memory: capacity["memory"], Disk: capacity[diskResource]}
	if node.KubeReserved, err = parseQuantities("--kube-reserved", f.kubeReserved, noPercentages); err != nil {
		return settings, nil, err
	}
	if node.SystemReserved, err = parseQuantities("--system-reserved", f.systemReserved, noPercentages); err != nil {
		return settings, nil, err
	}

	totals := map[string]resource.Quantity{"memory": node.Memory, diskResource: node.Disk}
	thresholds, err := parseQuantities("--eviction", f.eviction, totals)
	if err != nil {
		return settings, nil, err
	}
	node.EvictionMemory = thresholds["memory"]
	node.EvictionDisk = thresholds[diskResource]

	settings = v1alpha1.Kubelet{MaxPods: f.pods, KubeReserved: formatQuantities(node.KubeReserved),
		SystemReserved: formatQuantities(node.SystemReserved)}
	if withEviction {
		settings.EvictionHard = map[string]string{}
		signalByResource := map[string]string{"memory": "memory.available", "disk": "nodefs.available",
			diskResource: "nodefs.available"}
		for name, amount := range f.eviction {
			signal := signalByResource[name]
			if signal == "" {
				return settings, nil, fmt.Errorf("--eviction: %s has no eviction threshold; expected memory or disk",
					name)
			}
			settings.EvictionHard[signal] = amount
		}
	}

	if len(f.worker) == 0 {
		return settings, nil, nil
	}
	cpu, memory, disk, err := node.Allocatable()
	allocatable = formatQuantities(map[string]resource.Quantity{"cpu": cpu, "memory": memory, diskResource: disk})
	return settings, allocatable, err
}

// formatQuantities converts quantities to the strings used in the cluster file.
func formatQuantities(amounts map[string]resource.Quantity) map[string]string {
	list := map[string]string{}
	for name, q := range amounts {
		list[name] = q.String()
	}
	return list
}

// parseQuantities parses a flag's values into quantities by resource name. A percentage is allowed only for a resource
// whose total capacity is given.
func parseQuantities(flag string, values map[string]string,
	totals map[string]resource.Quantity) (map[string]resource.Quantity, error) {
	quantities := map[string]resource.Quantity{}
	for name, text := range values {
		if name == "disk" {
			name = diskResource
		}
		if !slices.Contains([]string{"cpu", "memory", diskResource}, name) {
			return nil, fmt.Errorf("%s: unknown resource %q; expected cpu, memory or disk", flag, name)
		}

		percent, isPercent := strings.CutSuffix(text, "%")
		if total, known := totals[name]; isPercent && known {
			p, err := strconv.ParseFloat(percent, 64)
			if err != nil || p < 0 || p > 100 {
				return nil, fmt.Errorf("%s: %s=%s: expected an amount such as 500Mi, or a percentage", flag, name, text)
			}
			quantities[name] = *resource.NewQuantity(int64(float64(total.Value())*p/100), total.Format)
			continue
		}

		q, err := resource.ParseQuantity(text)
		if err != nil || q.Sign() < 0 {
			return nil, fmt.Errorf("%s: %s=%s: expected an amount such as 2, 500m or 1Gi", flag, name, text)
		}
		quantities[name] = q
	}
	return quantities, nil
}

// exampleCluster returns a draft cluster of the given size, with example names and addresses.
func exampleCluster(s sizing.Size) draft.Input {
	// ControlPlanes and EtcdHosts count entries of Hosts, and each role is one entry with a range.
	in := draft.Input{Name: "kubernetes", ControlPlanes: 1,
		Network: v1alpha1.Network{PodRanges: []string{s.PodRange.String()}, NodeMask: s.NodeMask}}
	in.Hosts = append(in.Hosts, exampleHosts("cp", s.ControlPlanes, netip.AddrFrom4([4]byte{192, 0, 2, 11})))
	if s.EtcdHosts > 0 {
		in.Hosts = append(in.Hosts, exampleHosts("etcd", s.EtcdHosts, netip.AddrFrom4([4]byte{192, 0, 2, 31})))
		in.EtcdHosts = 1
	}
	if workers := s.Nodes - s.ControlPlanes; workers > 0 {
		in.Hosts = append(in.Hosts, exampleHosts("worker", workers, netip.AddrFrom4([4]byte{198, 51, 100, 1})))
	}
	return in
}

// exampleHosts returns n hosts, as a range if n is greater than 1. The addresses cannot reach real machines: they come
// from a documentation /24 (RFC 5737) or, if that is too small, are names under .example (RFC 2606).
func exampleHosts(name string, n int, first netip.Addr) draft.Host {
	if n == 1 {
		return draft.Host{Name: name + "1", Address: first.String()}
	}
	last := first
	for range n - 1 {
		last = last.Next()
	}
	names := fmt.Sprintf("%s[%0*d-%d]", name, len(strconv.Itoa(n)), 1, n) // such as worker[01-20]
	if !netip.PrefixFrom(first, 24).Contains(last.Next()) {
		return draft.Host{Name: names, Address: names + ".example"}
	}
	return draft.Host{Name: names, Address: first.String() + "-" + last.String()}
}
