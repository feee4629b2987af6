// Package manifests plans the entries of manifests in the cluster file. It derives steps from the cluster model and
// performs no I/O.
package manifests

import (
	"fmt"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// RemovedStep is the name of the step that prunes the entries that are no longer in the cluster file.
const RemovedStep = "removed manifests"

// removalTime limits the wait for the objects of removed entries, whose timeouts are no longer known.
const removalTime = 5 * time.Minute

// maxRequest limits the bytes that all entries add to a request to the agent. A larger request than the protocol allows
// would fail for the cluster's own steps too.
const maxRequest = 32 << 20

// requestSize estimates the bytes that an entry adds to a request. Each object also appears in the listings of all
// entries.
func requestSize(m application.Manifest, entries int) (size int) {
	const perObject, perListing = 300, 50
	for _, o := range m.Objects {
		size += len(o.JSON) + perObject + perListing*(entries+1)
	}
	return size
}

// Component declares the user's manifests.
func Component() component.Component {
	return component.Component{Name: "manifests", Steps: Steps, Applications: reports}
}

func reports(c *cluster.Cluster, api kubeapi.API) []component.ApplicationsReport {
	if len(c.Manifests) == 0 {
		return nil
	}
	return []component.ApplicationsReport{objectset.Report{API: api, Entries: names(c)}}
}

func names(c *cluster.Cluster) []string {
	return lists.Map(c.Manifests, func(m v1alpha1.Manifest) string { return m.Name })
}

// Steps returns a step for each entry under manifests in the cluster file, followed by the step for removed entries. An
// entry that could not be read gets a blocking finding and a step that fails.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	entries := in.Cluster.Applications.Manifests
	objects, errs := readObjects(entries)
	steps := make([]plan.Step, len(entries))
	var findings []plan.Finding
	for i, m := range entries {
		steps[i] = in.EntryStep("manifest", m.Name, m.After, m.Provides)
		if errs[i] != nil {
			steps[i].Action = plan.Unavailable{}
			findings = append(findings, plan.Finding{Severity: plan.Error, Application: m.Name,
				Message: "manifest " + m.Name + ": " + errs[i].Error(),
				Remedy:  "No objects of any manifest are deleted until this is corrected"})
		}
	}

	// Prune objects only if every entry was read, because an unread entry could list any object. Never prune during a
	// restore, which shows no plan that could announce the deletions.
	allRead := len(findings) == 0 && len(entries) == len(in.Cluster.Manifests)
	restores := in.Restore != nil || in.Restored != nil
	prunes := allRead && !restores

	namesakes := objectset.Namesakes(objects) // for each entry, other entries' objects with the same kind and name
	listings := lists.Map(objects, objectset.ListingOf)
	for i, m := range entries {
		if steps[i].Unavailable() {
			continue
		}
		findings = append(findings, emptyFiles(m)...)
		setEntry(&steps[i], objectset.Entry{API: in.API, Name: m.Name, Objects: objects[i], Namesakes: namesakes[i],
			CreateOnce: m.CreateOnce, Wait: m.Wait, Scope: workload.NewScope(in.AwaitsCustomResources(m.Name), m.Wait)})
		if prunes && !m.CreateOnce {
			steps[i].Resources = append(steps[i].Resources, pruning(in, listings, m.Name, m.Wait))
		}
	}

	if prunes {
		steps = append(steps, removalStep(in, listings, steps))
	}
	return steps, findings
}

// readObjects returns the objects and the error of each entry, at the entry's index. An entry fails if it does not fit
// into the request together with the earlier ones.
func readObjects(entries []application.Manifest) ([][]objectset.Object, []error) {
	objects := make([][]objectset.Object, len(entries))
	errs := make([]error, len(entries))
	room := maxRequest
	for i, m := range entries {
		size := requestSize(m, len(entries))
		if size > room {
			errs[i] = fmt.Errorf("with this entry, the manifests exceed %d MiB in total; apply fewer objects, or use "+
				"createOnce to install Flux or Argo CD", maxRequest>>20)
			continue
		}
		room -= size
		objects[i], errs[i] = objectset.ObjectsOf(m)
	}
	return objects, errs
}

// setEntry makes a step apply an entry's objects and wait for them.
func setEntry(s *plan.Step, entry objectset.Entry) {
	s.Resources = []resource.Resource{entry}
	s.Ensures = entry.Probes()
	if len(s.Ensures) > 0 {
		s.Timeout = entry.Wait
	} else if s.HealthyFor > 0 { // a step without probes would not wait
		s.Restores = []resource.Probe{objectset.Ready{API: entry.API, Entry: entry.Name}}
	}
}

// removalStep returns the step that prunes the removed entries after the steps of all other entries have ended.
func removalStep(in component.Context, listings []objectset.Listing, entrySteps []plan.Step) plan.Step {
	s := plan.Step{StepID: plan.StepID{Host: in.Executor, Name: RemovedStep}, Application: RemovedStep, Shared: true,
		Order: plan.Order{Needs: []plan.Goal{component.Access},
			NeedsToInstall: []plan.Goal{component.Networked, component.AddonsReady}}}
	s.Resources = []resource.Resource{pruning(in, listings, "", removalTime)}

	// A renamed entry takes its objects over first. A failed entry does not stop the removal, which may be what frees a
	// port or a host name that it needs.
	if len(entrySteps) > 0 {
		ids := lists.Map(entrySteps, func(entry plan.Step) plan.StepID { return entry.StepID })
		s.Requires = []plan.Prerequisite{{Name: "manifests", Ended: true, Of: ids}}
	}
	return s
}

// emptyFiles warns about an entry's files without objects, which a failed generator may have left behind.
func emptyFiles(m application.Manifest) []plan.Finding {
	if len(m.EmptyFiles) == 0 || m.CreateOnce {
		return nil
	}
	n := len(m.EmptyFiles)
	return []plan.Finding{{Application: m.Name,
		Message: fmt.Sprintf("manifest %s: %s %s empty; any objects that %s held are deleted", m.Name,
			words.Join(m.EmptyFiles, kubeapi.MaxNames), words.Plural(n, "is", "are"), words.Plural(n, "it", "they")),
		Remedy: "Restore the content, or delete the " + words.Plural(n, "file", "files")}}
}

// pruning returns the resource that deletes the objects that the named entry applied earlier and no longer lists. If
// entry is empty, it deletes the objects of all entries that were removed from the cluster file. listings holds the
// objects that each entry lists now, in the order of the cluster file, so that an object that moved is not deleted.
func pruning(in component.Context, listings []objectset.Listing, entry string, wait time.Duration) resource.Resource {
	leftovers := objectset.Leftovers{Pruner: objectset.Pruner{API: in.API, Wait: wait}, Entry: entry}
	if entry == "" {
		leftovers.Present = names(in.Cluster)
	}

	for i, m := range in.Cluster.Applications.Manifests {
		switch {
		case m.Name == entry:
			leftovers.Own = listings[i]
		case m.CreateOnce:
			leftovers.HandedOver = append(leftovers.HandedOver, listings[i]...)
		default:
			leftovers.Others = append(leftovers.Others, listings[i]...)
		}
	}
	return leftovers
}
