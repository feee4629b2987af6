package hostprep

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// executable mounts the directories of binaries over themselves without noexec; the rest of their file systems keeps
// it. A mount unit would not do: a bind mount inherits the flag until it is remounted.
func executable(f facts.Host) []resource.Resource {
	var list []resource.Resource
	for _, dir := range facts.ProgramDirs() {
		if !slices.Contains(f.NoExec, dir) {
			continue
		}
		unit := facts.ExecUnit(dir)
		// It brings the mount point, which goes with the last file in it, and leaves one that is there as it is.
		note := files.NewFile(dir+"/.kubewright", unit+" mounts this directory with exec.\n")
		list = append(list, note, files.NewFile(facts.UnitDir+"/"+unit,
			`# Kubewright wrote this, and writes it again when it is changed here.
[Unit]
Description=Let binaries run from `+dir+`
DefaultDependencies=no
After=local-fs.target
Before=sysinit.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/mount --rbind `+dir+` `+dir+`
ExecStart=/bin/mount -o remount,bind,exec `+dir+`
ExecStop=-/bin/umount --lazy `+dir+`

[Install]
WantedBy=sysinit.target
`), systemd.Unit{Name: unit, Active: true, Enabled: true})
	}
	return list
}

// noExec says what becomes of that flag. Volumes keep it: the cluster runs nothing from them, and it may be meant.
func noExec(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	var list []plan.Finding
	for _, dir := range f.NoExec {
		so := "that directory alone is mounted again with exec"
		if dir == facts.VolumesDir {
			if !c.IsNode(h) {
				continue
			}
			so = "Pods cannot run binaries from emptyDir volumes"
		}
		list = append(list, plan.Finding{Message: dir + " is on a file system that is mounted noexec, so " + so})
	}
	return list
}
