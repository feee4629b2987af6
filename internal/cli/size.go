package cli

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/draft"
	"github.com/kubewright/kubewright/internal/sizing"
)

// sizeFlags are what is asked.
type sizeFlags struct {
	nodes, pods                                int
	worker, kubeReserved, systemReserved, evic map[string]string
	output                                     string
}

func newSize() *cobra.Command {
	f := &sizeFlags{}
	c := &cobra.Command{
		Use:   "size",
		Short: "Recommend machine sizes and CIDRs",
		Long: `Says how many control planes a cluster of so many nodes needs, what they and etcd's disk have at least, and how large the Pod CIDR must be
for twice as many nodes. The values are those of etcd's and Kubernetes' own documentation; what a cluster does with them depends on what runs on it.

With --worker it says, too, what a worker has left for Pods after what is kept for the system, for Kubernetes and before eviction.

Below that stands a cluster file for such a cluster, with examples of names and addresses. What is above it are comments, so that all can be kept as one file.`,
		Example: `  kubewright size --nodes 200
  kubewright size --nodes 200 >cluster.yaml
  kubewright size --nodes 50 --pods 30 --output json
  kubewright size --nodes 20 --worker cpu=32,memory=64Gi,disk=100Gi \
    --kube-reserved cpu=1,memory=2Gi,disk=1Gi \
    --system-reserved cpu=1,memory=1Gi,disk=1Gi --eviction memory=500Mi,disk=10%`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if f.output != "text" && f.output != "json" {
				return usageError{fmt.Errorf("--output %q: expected text or json", f.output)}
			}
			if !c.Flags().Changed("nodes") {
				return usageError{errors.New("say how many nodes there are to be, such as --nodes 20")}
			}
			s, err := sizing.For(f.nodes, f.pods)
			if err != nil {
				return usageError{err}
			}
			kubelet, left, err := f.kubelet(c.Flags().Changed("eviction"))
			if err != nil {
				return usageError{err}
			}
			if f.output == "json" {
				return writeJSON(c.OutOrStdout(), struct {
					sizing.Size
					Allocatable map[string]string `json:"allocatable,omitempty"`
				}{s, left})
			}
			in := sized(s)
			in.Version, in.Kubelet = newestKubernetes(c.Context()), kubelet
			file, err := draft.File(in)
			if err != nil {
				return notAFile(in, err)
			}
			return showSize(c.OutOrStdout(), s, f.pods, left, file)
		},
	}
	p := c.Flags()
	p.IntVar(&f.nodes, "nodes", 0, fmt.Sprintf("how many nodes, control planes counted, 1 to %d", sizing.MaxNodes))
	p.IntVar(&f.pods, "pods", 110, "how many Pods a node carries at most, 1 to 1000")
	p.StringToStringVar(&f.worker, "worker", nil, "what a worker has: cpu, memory and disk")
	p.StringToStringVar(&f.kubeReserved, "kube-reserved", nil,
		"what it keeps for Kubernetes, as kubelet.kubeReserved in the cluster file")
	p.StringToStringVar(&f.systemReserved, "system-reserved", nil,
		"what it keeps for the system, as kubelet.systemReserved")
	p.StringToStringVar(&f.evic, "eviction", map[string]string{"memory": "100Mi", "disk": "10%"},
		"what it keeps free by evicting Pods, as kubelet.evictionHard")
	p.StringVarP(&f.output, "output", "o", "text", "text, or json on standard output")
	return c
}

// diskResource is how Kubernetes calls what a node has of its disk for Pods.
const diskResource = "ephemeral-storage"

// kubelet is what the cluster file is to say of kubelets, and what a worker has left for Pods, by resource; nothing if
// it is not said what workers have. evict says whether to say when Pods are evicted.
func (f *sizeFlags) kubelet(evict bool) (k v1alpha1.Kubelet, left map[string]string, err error) {
	has, err := quantities("--worker", f.worker, nil)
	if err != nil {
		return k, nil, err
	}
	for _, name := range []string{"cpu", "memory", diskResource} {
		if _, said := has[name]; !said && len(f.worker) > 0 {
			return k, nil, errors.New("--worker: expected cpu, memory and disk")
		}
	}
	n := sizing.Node{CPU: has["cpu"], Memory: has["memory"], Disk: has[diskResource]}
	if n.KubeReserved, err = quantities("--kube-reserved", f.kubeReserved, nil); err != nil {
		return k, nil, err
	}
	if n.SystemReserved, err = quantities("--system-reserved", f.systemReserved, nil); err != nil {
		return k, nil, err
	}
	thresholds, err := quantities("--eviction", f.evic, map[string]resource.Quantity{"memory": n.Memory,
		diskResource: n.Disk})
	if err != nil {
		return k, nil, err
	}
	n.EvictionMemory, n.EvictionDisk = thresholds["memory"], thresholds[diskResource]
	k = v1alpha1.Kubelet{MaxPods: f.pods, KubeReserved: texts(n.KubeReserved), SystemReserved: texts(n.SystemReserved)}
	if evict {
		k.EvictionHard = map[string]string{}
		for name, amount := range f.evic {
			signal := map[string]string{"memory": "memory.available", "disk": "nodefs.available",
				diskResource: "nodefs.available"}[name]
			if signal == "" {
				return k, nil, fmt.Errorf("--eviction: there is none by %s; expected memory or disk", name)
			}
			k.EvictionHard[signal] = amount
		}
	}
	if len(f.worker) == 0 {
		return k, nil, nil
	}
	cpu, memory, disk, err := n.Allocatable()
	return k, texts(map[string]resource.Quantity{"cpu": cpu, "memory": memory, diskResource: disk}), err
}

// texts are amounts as the cluster file has them.
func texts(amounts map[string]resource.Quantity) map[string]string {
	list := map[string]string{}
	for name, q := range amounts {
		list[name] = q.String()
	}
	return list
}

// quantities are amounts by resource. Percentages are of something, where there is something.
func quantities(flag string, said map[string]string, of map[string]resource.Quantity) (map[string]resource.Quantity,
	error) {
	list := map[string]resource.Quantity{}
	for name, text := range said {
		if name == "disk" {
			name = diskResource
		}
		if !slices.Contains([]string{"cpu", "memory", diskResource}, name) {
			return nil, fmt.Errorf("%s: there is no %q; expected cpu, memory or disk", flag, name)
		}
		percent, isPercent := strings.CutSuffix(text, "%")
		if whole, known := of[name]; isPercent && known {
			p, err := strconv.ParseFloat(percent, 64)
			if err != nil || p < 0 || p > 100 {
				return nil, fmt.Errorf("%s: %s=%s: expected an amount such as 500Mi, or a percentage", flag, name, text)
			}
			list[name] = *resource.NewQuantity(int64(float64(whole.Value())*p/100), whole.Format)
			continue
		}
		q, err := resource.ParseQuantity(text)
		if err != nil || q.Sign() < 0 {
			return nil, fmt.Errorf("%s: %s=%s: expected an amount such as 2, 500m or 1Gi", flag, name, text)
		}
		list[name] = q
	}
	return list, nil
}

// sized is a cluster of a size, with examples of names and addresses.
func sized(s sizing.Size) draft.Input {
	in := draft.Input{Name: "kubernetes", ControlPlanes: 1,
		Network: v1alpha1.Network{PodRanges: []string{s.PodRange.String()}, NodeMask: s.NodeMask}}
	in.Hosts = append(in.Hosts, several("cp", s.ControlPlanes, netip.AddrFrom4([4]byte{192, 0, 2, 11})))
	if s.EtcdHosts > 0 {
		in.Hosts = append(in.Hosts, several("etcd", s.EtcdHosts, netip.AddrFrom4([4]byte{192, 0, 2, 31})))
		in.EtcdHosts = 1
	}
	if workers := s.Nodes - s.ControlPlanes; workers > 0 {
		in.Hosts = append(in.Hosts, several("worker", workers, netip.AddrFrom4([4]byte{198, 51, 100, 1})))
	}
	return in
}

// several are so many hosts, as a range if they are more than one. Their addresses are nobody's: of a /24 for
// documentation (RFC 5737), or names under .example (RFC 2606) if that is too small.
func several(name string, n int, first netip.Addr) draft.Host {
	if n == 1 {
		return draft.Host{Name: name + "1", Address: first.String()}
	}
	last := first
	for range n - 1 {
		last = last.Next()
	}
	names := fmt.Sprintf("%s[%0*d-%d]", name, len(strconv.Itoa(n)), 1, n)
	if !netip.PrefixFrom(first, 24).Contains(last.Next()) {
		return draft.Host{Name: names, Address: names + ".example"}
	}
	return draft.Host{Name: names, Address: first.String() + "-" + last.String()}
}

// showSize says what a cluster wants as comments of its file, so that all of it can be kept as one.
func showSize(w io.Writer, s sizing.Size, pods int, left map[string]string, file string) error {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, "# "+format+"\n", args...) }
	line("For %s, with at most %s each, at least:", count(s.Nodes, "node"), count(pods, "Pod"))
	line("  control planes   %d, each with %d CPUs and %d GB of memory", s.ControlPlanes, s.ControlPlane.CPUs,
		s.ControlPlane.Memory)
	if s.EtcdHosts == 0 {
		line("  etcd             on the control planes")
	} else {
		line("  etcd             %d more hosts, each with %d CPUs and %d GB of memory", s.EtcdHosts, s.Etcd.CPUs,
			s.Etcd.Memory)
	}
	line("  disks of etcd    %d GB of SSD, %d writes a second, many at once, %d MB/s", s.Etcd.Size, s.Etcd.IOPS,
		s.Etcd.Bandwidth)
	line("  Pod CIDR         %s, enough for twice as many nodes", s.PodRange)
	if len(left) > 0 {
		line("  a worker's Pods  %s CPUs, %s of memory, %s of disk", left["cpu"], left["memory"],
			left[diskResource])
	}
	for _, l := range strings.Split("The values are from "+sizing.Sources+".", "\n") {
		line("%s", l)
	}
	line("Below is a cluster file for that. Keep it as %s, and put names and", clusterFile)
	line("addresses of your hosts in the place of these examples.")
	_, err := io.WriteString(w, b.String()+"\n"+file)
	return err
}
