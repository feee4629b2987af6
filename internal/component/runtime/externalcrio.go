package runtime

import (
	"fmt"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
)

// onExternalCRIO adapts the engine of the bundle's CRI-O to a CRI-O that the user has installed on the host. The result
// installs only crictl and the CNI plugins, so it needs no optional part of a bundle.
func onExternalCRIO(e engine) engine {
	e.programs = []string{"crictl", "cni"}
	e.findings = externalCRIOFindings
	e.resources = func(in component.Context, h v1alpha1.Host, _ string) []resource.Resource {
		return loginsAndDropIns(in.Cluster, h, crioUnit)
	}
	e.images = func(in component.Context, h v1alpha1.Host, images []containerd.Image) resource.Resource {
		hostCRIO := in.Hosts[h.Name].CRIO
		return crio.Images{Images: images, Root: hostCRIO.Root, RunRoot: hostCRIO.RunRoot, Importer: crio.Skopeo}
	}

	// Running Pods are counted by their UTS namespaces, because the storage and the state of crun or runc may also hold
	// podman's containers.
	e.pods.Tasks = "/run/utsns"
	e.pods.Mounts = append(crioNamespaces(), kubeletRoot)
	// Stop the containers before removing the Pods, because CRI-O leaves them running if the network teardown fails.
	// Release the UTS namespaces only if no container still runs. %[1]s is the crictl command.
	e.pods.Remove = []string{"sh", "-c", fmt.Sprintf(`%[1]s ps --quiet | xargs -r -n 1 -P 16 %[1]s stop --timeout 1
%[1]s rmp --all --force
running=$(%[1]s ps --quiet) && [ -z "$running" ] || exit 1
for n in /run/utsns/*; do umount -l "$n"; rm -f "$n"; done
`, bundle.ProgramPath("crictl")+" --timeout 2m --runtime-endpoint "+facts.RuntimeNamed(v1alpha1.CRIO).Endpoint()) +
		crioNetworkCleanup}
	return e
}

// externalCRIOFindings returns the findings that prevent a host's own CRI-O from running Pods, and warnings about its
// version, its pause image and the settings that have no effect on it.
func externalCRIOFindings(in component.Context, h v1alpha1.Host) []plan.Finding {
	f := in.Hosts[h.Name]
	hostCRIO := f.CRIO
	check := externalCheck{name: v1alpha1.CRIO, service: "crio", inUse: f.Kubernetes.Runtime}
	remedyFor := func(setting string) string {
		return "Set " + setting +
			" in /etc/crio/crio.conf.d, and restart CRI-O"
	}
	if hostCRIO.External && !hostCRIO.Skopeo {
		check.unfit("the host lacks skopeo, which loads the bundle's images into its CRI-O",
			"Install the package skopeo")
	}

	if check.responds(hostCRIO.Bundled, hostCRIO.External, hostCRIO.Unreachable) {
		check.cgroupDriver(hostCRIO.CgroupDriver, remedyFor(`cgroup_manager = "systemd"`))
		if hostCRIO.StorageDriver != "overlay" || hostCRIO.ImageStore != "" {
			check.unfit("the host's CRI-O has a separate image store, or another storage driver than overlay",
				remedyFor(`storage_driver = "overlay" and imagestore = ""`))
		}
		if minor := semver.MajorMinor(in.Bundle.Kubernetes); "v"+hostCRIO.Minor != minor {
			check.note("upstream does not support the host's CRI-O v"+hostCRIO.Minor+" with Kubernetes "+minor,
				"Drain the node, and install CRI-O "+minor)
		}
		if pause, _ := in.BundleOf(h).Image("pause"); hostCRIO.PauseImage != pause.Name {
			check.note("the host's CRI-O needs a registry for its pause image "+hostCRIO.PauseImage,
				remedyFor("pause_image = "+quote(pause.Name)))
		}
	}

	list := append(check.findings, ignoredSettings(in.Cluster, h, hostCRIO.Root)...)
	for i := range list {
		list[i].Host = h.Name
	}
	return list
}
