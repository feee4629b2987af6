package runtime

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/settings"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

const (
	crioUnit = facts.CRIOUnit
	// crioTasks is runc's state directory for CRI-O containers. The default, /run/runc, would be shared with podman.
	crioTasks = "/run/crio/runc"
	// conmonDir does not change with the conmon version, so that user-defined runtime handlers can refer to it.
	conmonDir = "/opt/kubewright/conmon"
)

// crioEngine returns the engine for the bundle's CRI-O, with conmon and runc, or for an external one.
func crioEngine(r v1alpha1.Runtime) engine {
	e := engine{
		packages:  containerdEngine(r).packages,
		programs:  []string{"runc", "pinns", "crio", "crio-import", "crictl", "cni"},
		resources: crioResources,
		pods:      crioPods(r),
		findings:  crioFindings,
		ensures: []resource.Probe{
			systemd.UnitActive{Name: crioUnit},
			container.RuntimeAnswers{Name: r.Name, Socket: facts.RuntimeNamed(r.Name).Endpoint(),
				External: r.External()},
		},
		images: func(_ component.Context, _ v1alpha1.Host, images []containerd.Image) resource.Resource {
			return crio.Images{Images: images, Root: r.Root, Importer: bundle.ProgramPath("crio-import")}
		},
	}

	if r.External() {
		return onExternalCRIO(e)
	}
	return e
}

// crioVersion returns the version of CRI-O in a bundle, such as "v1.37.5", or "" if the bundle has none.
func crioVersion(b *bundle.Bundle) string {
	return lists.First(b.Parts, func(p bundle.Part) bool {
		return p.Kind == bundle.Programs && p.Name == v1alpha1.CRIO
	}).Version
}

// crioResources returns the resources that configure and run the bundle's CRI-O. pause is the name of the sandbox
// image. A change of the registries or the pinned images only reloads CRI-O; a change of its configuration or unit
// restarts it.
func crioResources(in component.Context, h v1alpha1.Host, pause string) []resource.Resource {
	f := in.Hosts[h.Name]
	root := in.Cluster.RuntimeOf(h).Root
	conmon, _ := hostimage.Find(in.BundleOf(h), "conmon") // present in every bundle with CRI-O
	launcher := files.Link{Path: conmonDir, Target: conmon.Dir() + bundle.LaunchersDir}
	list := slices.Concat([]resource.Resource{conmon, launcher}, crioDirectories(root), crioCAs(in.Cluster),
		[]resource.Resource{crioLogins(in.Cluster), files.NewFile(crioPolicyPath, crioPolicy)})
	runc := bundle.ProgramPath("runc")
	if !f.RaisePriority { // the host lacks CAP_SYS_RESOURCE, as in a container
		wrapper := crioRunc()
		list = append(list, wrapper)
		runc = wrapper.Path
	}

	config := crioConfig(root, pause, runc, component.EnforcesSELinux(in.Cluster, h)) +
		crioHandlers(in.Cluster.RuntimeOf(h).Handlers)
	list = append(list, startCopy(crioUnit, crio.ConfigPath, settings.CRIODropIns)...)
	dropIns := component.DropIns(in.Cluster, h, crioUnit)
	readAtStart := append(dropIns, files.NewFile(crio.ConfigPath, config).SharedAs(settings.CRIO, dropIns...),
		files.NewFile("/etc/systemd/system/"+crioUnit, crioService(in, h, f)))
	for _, file := range proxyFiles(in.Cluster, h) {
		file.Path = crioProxyPath
		readAtStart = append(readAtStart, file)
	}

	unit := systemd.Unit{Name: crioUnit, Active: true, Enabled: true,
		RestartOn: []resource.ID{files.Program{Name: "crio"}.ID()}}
	for _, file := range readAtStart {
		list = append(list, file)
		unit.RestartOn = append(unit.RestartOn, file.ID())
	}

	pinned := append(namesOf(imagesOf(in, h)), collectedNames(in, h)...)
	for _, file := range []files.File{crioRegistries(in.Cluster), crioPinned(pinned)} {
		list = append(list, file)
		unit.ReloadOn = append(unit.ReloadOn, file.ID())
	}
	return append(list, unit, systemd.InputsOf(unit, resource.TrustStores()...))
}

// crioNamespaces returns the directories in which CRI-O mounts Pod namespaces. /run/netns is omitted, because other
// programs use it too.
func crioNamespaces() []string {
	return []string{"/run/ipcns", "/run/pidns", "/run/userns", "/run/utsns"}
}

// crioDirectories returns the directories that CRI-O creates itself, with the same modes. They are declared so that
// they are removed with it.
func crioDirectories(root string) []resource.Resource {
	// Pods in user namespaces must be able to traverse the root directory.
	list := []resource.Resource{files.Directory{Path: root, Mode: 0o711, Purge: true}}
	for _, dir := range []string{"/run/nri", "/var/log/crio", "/var/lib/containers/cache", "/var/cache/containers"} {
		list = append(list, files.Directory{Path: dir, Mode: 0o700, Purge: true})
	}

	for _, dir := range append(crioNamespaces(), "/run/crio") {
		list = append(list, files.Directory{Path: dir, Purge: true})
	}

	for _, dir := range []string{"/etc/crio", "/etc/crio/crio.conf.d", "/etc/crio/policies", "/etc/crio/auth",
		"/usr/share/containers/oci/hooks.d"} {
		list = append(list, files.Directory{Path: dir})
	}
	return list
}

// crioPods describes how to remove CRI-O's Pods, which takes more than crictl. Unlike containerd, CRI-O waits for a
// container to stop for as long as its client waits. It keeps a Pod whose network teardown fails, as Calico's does once
// the API is gone. It also names network namespaces with bare UUIDs, and has its own rules for host ports.
func crioPods(r v1alpha1.Runtime) container.Pods {
	script := fmt.Sprintf(`for c in $(%[2]s list -q); do %[2]s kill "$c" KILL; done
%[1]s
for c in $(%[2]s list -q); do %[2]s delete --force "$c"; done
`, strings.Join(removePods(facts.RuntimeNamed(r.Name)), " "), bundle.ProgramPath("runc")+" --root "+crioTasks)
	return container.Pods{
		Kubelet: kubeletUnit, Runtime: crioUnit,
		Remove:     []string{"sh", "-c", script + crioNetworkCleanup},
		Tasks:      crioTasks,
		Mounts:     append(crioNamespaces(), kubeletRoot, "/run/crio", r.Root),
		Namespaces: "/run/ipcns/",
		Slice:      "kubepods.slice",
	}
}

const crioNetworkCleanup = `for n in /run/netns/????????-????-????-????-????????????; do
  [ -e "/run/ipcns/${n##*/}" ] && umount -l "$n" && rm "$n"
done
for family in ip ip6; do PATH=` + facts.SystemPath + ":" + facts.ToolsDir +
	` nft delete table $family crio-hostports; done
true`
