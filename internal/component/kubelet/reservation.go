package kubelet

import (
	"fmt"

	k8slabels "k8s.io/apimachinery/pkg/labels"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// enforcement returns the settings that make the kubelet enforce resource reservations. They are not shared with nodes
// joined by kubeadm, which lack the slices.
func enforcement(c *cluster.Cluster, h v1alpha1.Host) map[string]any {
	if len(c.KubeletOf(h).EnforceNodeAllocatable) == 0 {
		return nil
	}
	config := map[string]any{"enforceNodeAllocatable": c.KubeletOf(h).EnforceNodeAllocatable}
	for _, r := range c.EnforcedReservations(h) {
		config[r.For+"ReservedCgroup"] = "/" + r.Slice
	}
	return config
}

// reservationUnit returns a unit that creates and cleans up the cgroup for a reservation. The kubelet only sets limits:
// it needs the cgroup to exist with all controllers, and never removes a limit. The unit's description includes the
// amounts, so the unit restarts when one is removed.
func reservationUnit(r cluster.Reservation, f facts.Host) (files.File, systemd.Unit) {
	// With cgroup v2 the slice gets the controllers of its sibling kubepods.slice, which the kubelet creates first.
	controllers := "ExecStart=/bin/true\n"
	if f.Cgroup == 1 {
		dirs := fmt.Sprintf("/sys/fs/cgroup/cpuset/%[1]s /sys/fs/cgroup/hugetlb/%[1]s\n", r.Slice)
		controllers = "# systemd leaves these out (cpuacct if it is mounted apart from cpu); a kernel may lack one.\n" +
			"ExecStart=-/bin/mkdir -p /sys/fs/cgroup/cpuacct/" + r.Slice + " " + dirs +
			"ExecStop=-/bin/rmdir " + dirs
	}

	name := "kubewright-" + r.For + "-reserved.service"
	file := files.NewFile("/etc/systemd/system/"+name,
		files.Header+`: change kubelet in the cluster file.
[Unit]
Description=`+r.Slice+` for `+r.Entry+` (`+k8slabels.Set(r.Amounts).String()+`)
Before=`+unit+`

[Service]
Type=oneshot
RemainAfterExit=yes
Slice=`+r.Slice+`
CPUAccounting=yes
MemoryAccounting=yes
TasksAccounting=yes
`+controllers+`# The limits that the kubelet set would stay until the next boot.
ExecStop=/bin/rm -rf /run/systemd/system.control/`+r.Slice+`.d
ExecStop=/bin/systemctl daemon-reload

[Install]
WantedBy=multi-user.target
`)
	return file, systemd.Unit{Name: name, Active: true, Enabled: true, RestartOn: []resource.ID{file.ID()}}
}
