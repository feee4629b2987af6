package report

import (
	"fmt"
	"io"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/config/sizing"
)

// Sizing prints the recommendations as YAML comments, followed by the content of a cluster file, so that the whole
// output can be saved as fileName. The map allocatable holds a worker's resources that are available to Pods, and may
// be empty.
func Sizing(w io.Writer, s sizing.Size, podsPerNode int, allocatable map[string]string,
	fileName, content string) error {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, "# "+format+"\n", args...) }
	line("Minimum sizes for %s, with at most %s each:", words.Count(s.Nodes, "node"), words.Count(podsPerNode, "Pod"))
	line("  control planes   %d, each with %d CPUs and %d GB of memory", s.ControlPlanes, s.ControlPlane.CPUs,
		s.ControlPlane.Memory)
	if s.EtcdHosts == 0 {
		line("  etcd             on the control planes")
	} else {
		line("  etcd             %d more hosts, each with %d CPUs and %d GB of memory", s.EtcdHosts, s.Etcd.CPUs,
			s.Etcd.Memory)
	}

	line("  etcd disks       %d GB of SSD, %d concurrent write IOPS, %d MB/s", s.Etcd.Size, s.Etcd.IOPS,
		s.Etcd.Bandwidth)
	line("  Pod CIDR         %s, enough for twice as many nodes", s.PodRange)
	if len(allocatable) > 0 {
		line("  allocatable      %s CPUs, %s of memory, %s of disk on each worker", allocatable["cpu"],
			allocatable["memory"], allocatable["ephemeral-storage"])
	}
	for l := range strings.SplitSeq("The values are from "+sizing.Sources+".", "\n") {
		line("%s", l)
	}

	line("Save this output as %s, and replace the example names and", fileName)
	line("addresses with those of your hosts.")
	_, err := io.WriteString(w, b.String()+"\n"+content)
	return err
}
