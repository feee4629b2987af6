package gather

import (
	"cmp"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/mount"
)

// mounts returns the declared mounts, and resolves the directories that the host is known to use. The agent does not
// have the cluster file, so a directory newly added there is checked by mount.Required instead.
func (g *gatherer) mounts(f facts.Host) facts.Mounts {
	dirs := []string{facts.VolumesDir, f.Kubernetes.RuntimeRoot, f.Docker.Root, f.Docker.ContainerdRoot}
	ids, _ := owned.NewList(g.env.Files).IDs() // planning reports a damaged list
	for _, id := range ids {
		if id.Kind == (files.Directory{}).ID().Kind {
			dirs = append(dirs, id.Name)
		}
	}

	walDirs := map[string]string{} // write-ahead logs by data directory
	for _, name := range []string{facts.MainEtcd, facts.EventsEtcd} {
		_, flags := parseManifest(g.content(manifests + "/" + name + ".yaml"))
		dir := cmp.Or(flags["data-dir"], "/var/lib/"+name)
		walDirs[dir] = cmp.Or(flags["wal-dir"], dir+"/member/wal")
		dirs = append(dirs, dir, walDirs[dir])
	}

	slices.Sort(dirs)
	dirs = slices.DeleteFunc(slices.Compact(dirs), func(d string) bool { return d == "" })
	mounts, err := mount.Read(g.env, dirs...)
	g.recordError(err)

	// A write-ahead log may be stored outside its data directory. Record each such path as if a symbolic link in the
	// data directory led to it, so that it counts as a part of that directory.
	for dir, walDir := range walDirs {
		for _, path := range mounts.Paths(walDir) {
			inDataDir := slices.ContainsFunc(mounts.Paths(dir), func(p string) bool { return facts.Within(path, p) })
			if inDataDir {
				continue
			}
			if mounts.Links == nil {
				mounts.Links = map[string][]string{}
			}
			mounts.Links[dir] = append(mounts.Links[dir], path)
		}
	}
	return mounts
}
