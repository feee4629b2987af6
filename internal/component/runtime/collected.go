package runtime

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
)

// CollectedImages is the name of the step that loads the images of manifests and charts, and also its Application.
const CollectedImages = "collected images"

// CollectedComponent returns the component that loads the images from "kubewright bundle collect" onto the nodes.
func CollectedComponent() component.Component {
	return component.Component{Name: CollectedImages, Steps: collectedSteps}
}

// collectedSteps returns a step for each reachable node that loads the collected images of manifests and charts, and
// warnings about the images that nodes must pull instead.
func collectedSteps(in component.Context) (steps []plan.Step, findings []plan.Finding) {
	applications := in.Cluster.Applications
	if len(applications.Manifests)+len(applications.Charts) == 0 {
		return nil, nil // the resource that loaded earlier images is now an orphan, and its removal unpins them
	}

	unloadable := map[obstacle][]string{} // image names, by reason
	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		selected := selectCollected(in, h)
		for name, reason := range selected.unloadable {
			if !slices.Contains(unloadable[reason], name) {
				unloadable[reason] = append(unloadable[reason], name)
			}
		}

		if len(selected.images)+len(in.Hosts[h.Name].Kubernetes.CollectedImages) == 0 {
			continue // nothing to load or to unpin
		}
		if selected.forProvider && transition.ChangesRuntime(in, h) {
			continue // changeStep loads the images
		}

		s := plan.Step{
			StepID:      plan.StepID{Host: h.Name, Name: CollectedImages},
			Application: CollectedImages,
			Shared:      true,
			Resources:   []resource.Resource{collectedResource(in, h, selected)},
			Order:       plan.Order{Needs: []plan.Goal{component.Images(h.Name), component.RuntimeChanged(h.Name)}},
		}

		if selected.forProvider && in.Restored != nil {
			// A restore skips the steps of applications. It still waits for the nodes to become Ready, which needs the
			// images of the network plugin or cloud controller, so this becomes one of the cluster's own steps.
			s.Application = ""
		} else {
			s.Provides = lists.Map(selected.users, component.ApplicationImages)
		}
		steps = append(steps, s)
	}
	return steps, collectedFindings(applications.Collected, unloadable)
}

// selection holds the collected images for one host.
type selection struct {
	// known is false if the store has no readable collection. The host then keeps the images that it has.
	known  bool
	images []containerd.Image // sorted by name
	users  []string           // the entries that use the images
	// forProvider is true if one of the users is a provider, so that the node may not work without the images.
	forProvider bool
	// unloadable holds, by image name, why the host cannot get an image.
	unloadable map[string]obstacle
}

// selectCollected returns the collected images that a host can run, except those that it gets from the bundle anyway.
// The result also names the manifests and charts that use these images, and the images that the host cannot load.
func selectCollected(in component.Context, h v1alpha1.Host) (selected selection) {
	collection := in.Cluster.Applications.Collected
	selected.known = collection != nil && collection.Err == nil
	if !selected.known || !in.Cluster.IsNode(h) {
		return selected
	}

	selected.unloadable = map[string]obstacle{}
	bundledNames := namesOf(imagesOf(in, h))
	hostBundle := in.BundleOf(h)
	for _, image := range collection.Images {
		mayRunHere := image.ControlPlanes || slices.Contains(h.Roles, v1alpha1.Worker)
		if slices.Contains(bundledNames, image.Name) || !mayRunHere {
			continue
		}
		manifest := image.Manifests[hostBundle.Platform]
		if part, found := hostBundle.ImageNamed(image.Name); found { // prefer the bundle's image of the same name
			manifest = part.Digest
		}

		switch {
		case manifest == "":
			selected.unloadable[image.Name] = obstacle{why: "the collection does not have them for " +
				hostBundle.Platform}
		case in.Cluster.RuntimeOf(h).Name == v1alpha1.Docker && strings.Contains(image.Name, "@"):
			selected.unloadable[image.Name] = obstacle{why: "Docker cannot load an image under a digest",
				remedy: "Name the images by their tags, and collect them again"}
		default:
			selected.images = append(selected.images, containerd.Image{Name: image.Name, Manifest: manifest})
			selected.users = append(selected.users, image.Users...)
		}
	}

	selected.users = slices.Compact(slices.Sorted(slices.Values(selected.users)))
	providers := application.Providers(in.Cluster.Cluster)
	selected.forProvider = slices.ContainsFunc(selected.users, func(entry string) bool { return providers[entry] })
	return selected
}

// obstacle keeps a host from loading an image. Its remedy is empty if collecting for more platforms helps.
type obstacle struct{ why, remedy string }

func namesOf(images []containerd.Image) (names []string) {
	for _, image := range images {
		names = append(names, image.Name)
	}
	return names
}

// collectedNames returns the names of the collected images that must stay pinned on a host.
func collectedNames(in component.Context, h v1alpha1.Host) []string {
	if set := in.Cluster.Applications; len(set.Manifests)+len(set.Charts) == 0 {
		return nil
	}
	if s := selectCollected(in, h); s.known {
		return namesOf(s.images)
	}
	return in.Hosts[h.Name].Kubernetes.CollectedImages
}

// collectedResource returns the resource that loads the selected images into a host's runtime. If the collection is
// unknown, the resource is empty, and the host keeps the images that it has.
func collectedResource(in component.Context, h v1alpha1.Host, selected selection) (r collected.Images) {
	if !selected.known {
		return r
	}

	r.Names = namesOf(selected.images)
	r.Loader = collected.LoaderOf(engineOf(in.Cluster.RuntimeOf(h)).images(in, h, selected.images))
	switch {
	case r.Containerd != nil:
		r.Containerd.Collected = true
		r.Containerd.Spared = namesOf(imagesOf(in, h)) // the bundle's images stay pinned
	case r.Docker != nil:
		r.Docker.Collected = true
	}
	return r
}

// collectedFindings warns about images that nodes have to pull although the cluster has a collection.
func collectedFindings(collection *application.Collected, unloadable map[obstacle][]string) (findings []plan.Finding) {
	if collection == nil {
		return nil
	}

	collectAgain := fmt.Sprintf("Run \"%s\" on a connected machine", collection.Command)
	warn := func(message, remedy string) {
		findings = append(findings, plan.Finding{Application: CollectedImages, Message: message, Remedy: remedy})
	}
	if collection.Err != nil {
		warn("no collected images are loaded, because the collection is unreadable: "+collection.Err.Error(),
			collectAgain)
	}
	if len(collection.Outdated) > 0 {
		warn("nodes may have to pull the images of "+words.List(collection.Outdated, 5)+
			", which changed after the images were collected", collectAgain)
	}
	if len(collection.Unverifiable) > 0 {
		warn("cannot check whether "+words.List(collection.Unverifiable, 5)+" changed after an earlier Kubewright "+
			"collected the images, which are still loaded", collectAgain+" if you have changed the files or values")
	}

	byText := func(a, b obstacle) int { return cmp.Compare(a.why, b.why) }
	for _, reason := range slices.SortedFunc(maps.Keys(unloadable), byText) {
		remedy := collectAgain +
			", with --platform for every platform of the nodes, unless these nodes do not run the images"
		slices.Sort(unloadable[reason])
		warn("some nodes must pull "+words.List(unloadable[reason], 5)+", because "+reason.why,
			cmp.Or(reason.remedy, remedy))
	}
	return findings
}

// AwaitCollectedImages makes the steps of each manifest and chart wait for its collected images, if it has any.
func AwaitCollectedImages(steps []plan.Step) {
	provided := map[plan.Goal]bool{}
	for _, s := range steps {
		if s.Application == CollectedImages {
			for _, goal := range s.Provides {
				provided[goal] = true
			}
		}
	}

	for i, s := range steps {
		if goal := component.ApplicationImages(s.Application); provided[goal] {
			steps[i].Needs = append(slices.Clip(s.Needs), goal)
		}
	}
}
