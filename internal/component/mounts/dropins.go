package mounts

import (
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// dropIns returns a drop-in for each unit that uses one of the directories, and the daemon-reload after them.
func dropIns(dirs []directory, hostMounts facts.Mounts) []resource.Resource {
	byUnit := map[string][]string{}
	for _, d := range dirs {
		for _, unit := range d.units {
			byUnit[unit] = append(byUnit[unit], d.path)
		}
	}

	if len(byUnit) == 0 {
		return nil
	}

	var list []resource.Resource
	reload := systemd.Reloaded{Name: "mount dependencies"}
	for _, unit := range slices.Sorted(maps.Keys(byUnit)) {
		file := files.NewFile(facts.UnitDir+"/"+unit+".d/"+systemd.MountsDropIn, dropIn(byUnit[unit], hostMounts))
		// CIS Kubernetes Benchmark 4.1.1
		file.Mode = 0o600
		file.ShowMasked = true
		list = append(list, file)
		reload.After = append(reload.After, file.ID())
	}
	return append(list, reload)
}

// dropIn makes a unit depend on the mounts of some directories.
//
// RequiresMountsFor refuses a start, even with nofail, and covers mounts that are declared later. BindsTo also stops
// the unit after a manual umount; otherwise the kubelet would restart etcd in the empty mount point. A directory on an
// automount gets no RequiresMountsFor, which would stop the unit when the idle mount expires.
func dropIn(dirs []string, hostMounts facts.Mounts) string {
	var lines []string
	for _, dir := range dirs {
		mounts := hostMounts.For(dir)
		for _, m := range mounts {
			lines = append(lines, "BindsTo="+m.Unit, "After="+m.Unit)
		}
		if slices.ContainsFunc(mounts, facts.DeclaredMount.Automount) {
			continue
		}
		for _, path := range hostMounts.Paths(dir) {
			lines = append(lines, `RequiresMountsFor="`+unitQuoter.Replace(path)+`"`)
		}
	}

	slices.Sort(lines)
	return "# Written by Kubewright. After changing mounts, run \"kubewright apply\" to update it.\n[Unit]\n" +
		strings.Join(slices.Compact(lines), "\n") + "\n"
}

// unitQuoter escapes a quoted value in a unit file. It is shared because each Replacer allocates 6 KiB.
var unitQuoter = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%", "\n", `\n`)
