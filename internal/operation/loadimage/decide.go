package loadimage

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle/content"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
)

// maxNames is the number of images that an error lists.
const maxNames = 5

// decision holds what a load does.
type decision struct {
	// images names the images to load, and skipped those that apply maintains.
	images, skipped []string
	// steps has one step with one resource for each host that can get the images.
	steps []plan.Step
	// outcomes holds the outcomes that are known so far, by host.
	outcomes map[string]Outcome
}

// decide returns the steps of a load, given the result or the error of each host's collected.ManagedReport. It returns
// an error if the archive does not fit the hosts.
func (l Load) decide(v engine.Snapshot, managed map[string]collected.Managed, failures map[string]error) (decision,
	error) {
	d := decision{outcomes: map[string]Outcome{}}
	protected := protectedImages(v, managed)
	var images []content.ArchivedImage
	for _, image := range l.Images {
		if protected[image.Name] {
			d.skipped = append(d.skipped, image.Name)
			continue
		}
		images = append(images, image)
		d.images = append(d.images, image.Name)
	}
	if len(images) == 0 {
		return d, fmt.Errorf(`nothing was loaded: the archive has only images that "kubewright apply" maintains, `+
			"which are never replaced: %s; give your images other names", words.List(d.skipped, maxNames))
	}

	in := component.Context{Cluster: v.Cluster, Hosts: v.Hosts}
	hostsByProblem := map[string][]string{}
	for _, h := range l.Hosts {
		if outcome, unfit := unfitHost(v, h.Name, failures[h.Name]); unfit {
			d.outcomes[h.Name] = outcome
			continue
		}
		selected, err := imagesFor(images, v.Hosts[h.Name].Platform(), v.Hosts[h.Name].Kubernetes.Runtime)
		if err != nil {
			hostsByProblem[err.Error()] = append(hostsByProblem[err.Error()], h.Name)
			continue
		}
		archived := runtime.ArchivedImages(in, h, selected)
		archived.KeepExisting = len(managed[h.Name].Bundled) == 0 // earlier releases did not record CRI-O's images
		d.steps = append(d.steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: "load images"},
			Resources: []resource.Resource{archived}})
	}

	if len(hostsByProblem) > 0 {
		lines := lists.Map(slices.Sorted(maps.Keys(hostsByProblem)), func(problem string) string {
			return hostrange.Format(hostsByProblem[problem]) + ": " + problem
		})
		return d, errors.New("nothing was loaded:\n  " + strings.Join(lines, "\n  "))
	}
	return d, nil
}

// protectedImages returns the names of the images that an archive must not replace.
func protectedImages(v engine.Snapshot, managed map[string]collected.Managed) map[string]bool {
	protected := map[string]bool{}
	for host, m := range managed {
		for _, name := range slices.Concat(m.Bundled, m.Collected) {
			protected[name] = true
		}
		protected[v.Hosts[host].CRIO.PauseImage] = true // an external CRI-O may have its own
	}
	return protected
}

// unfitHost returns the outcome of a host that cannot get any image, and false for other hosts.
func unfitHost(v engine.Snapshot, host string, reportErr error) (Outcome, bool) {
	switch {
	case v.Missing.Has(host):
		return Outcome{Status: Unreachable, Error: v.Missing[host].Cause()}, true
	case reportErr != nil:
		return failure(reportErr.Error()), true
	case v.Hosts[host].Kubernetes.Runtime == "":
		return failure(`the host has no container runtime yet; run "kubewright apply" first`), true
	}
	return Outcome{}, false
}

// imagesFor returns the images for a platform, or the reason why a runtime on it cannot get all of them.
func imagesFor(images []content.ArchivedImage, platform, runtimeName string) (selected []containerd.Image, err error) {
	for _, image := range images {
		manifest, found := image.ManifestFor(platform)
		switch {
		case !found:
			return nil, fmt.Errorf("the archive has %s for %s, but not for %s; save it for that platform, or select "+
				"other hosts", image.Name, words.List(image.Platforms(), maxNames), platform)
		case runtimeName == v1alpha1.Docker && strings.Contains(image.Name, "@"):
			return nil, fmt.Errorf("%s is named by a digest, which Docker cannot load; save it under a tag", image.Name)
		}
		selected = append(selected, containerd.Image{Name: image.Name, Manifest: manifest})
	}
	return selected, nil
}
