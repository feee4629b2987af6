package hostprep

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// execMounts returns resources that bind-mount each binary directory onto itself without noexec. The rest of the file
// system keeps the flag. A mount unit is not enough, because a bind mount inherits the flag until it is remounted.
func execMounts(f facts.Host) []resource.Resource {
	var list []resource.Resource
	for _, dir := range facts.ProgramDirs() {
		if !slices.Contains(f.NoExec, dir) {
			continue
		}
		unit := facts.ExecUnit(dir)

		// The file creates the mount point if it is missing, and leaves an existing one unchanged. A directory created
		// this way is removed with its last file.
		note := files.NewFile(dir+"/.kubewright", unit+" mounts this directory with exec.\n")
		list = append(list, note, files.NewFile(facts.UnitDir+"/"+unit,
			files.Header+`.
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

// noExec returns a finding for each relevant directory on a noexec file system. The Pod volumes directory keeps the
// flag, because no cluster component runs from it and the flag may be intentional.
func noExec(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	var list []plan.Finding
	for _, dir := range f.NoExec {
		consequence := "only that directory will be remounted with exec"
		if !slices.Contains(facts.ProgramDirs(), dir) {
			if !c.IsNode(h) || dir != c.KubeletOf(h).Root() {
				continue // not the Pod volumes directory of a node
			}
			consequence = "Pods cannot run binaries from emptyDir volumes"
		}
		list = append(list, plan.Finding{Message: dir + " is on a file system mounted with noexec, so " + consequence})
	}
	return list
}
