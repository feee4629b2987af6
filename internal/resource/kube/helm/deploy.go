package helm

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/volume"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// maxHistory is the number of revisions that are kept of a release.
const maxHistory = 5

// command returns the helm command for an installation or an upgrade.
func (r Release) command(s *releaseState, a action, want desired, hide redactor) command {
	cmd := command{verb: string(a), release: s, archive: r.Archive,
		values: asJSON(want.values), limit: r.Timeout + extraTime, redactor: hide,
		flags: []string{"--server-side=true", "--force-conflicts", "--skip-crds", "--timeout=" + r.Timeout.String()}}
	if a == install {
		cmd.flags = append(cmd.flags, "--replace") // reuses the name of a failed release, and deletes nothing
	} else {
		// Without --reset-values, Helm would reuse the previous values if there are none.
		cmd.flags = append(cmd.flags, "--reset-values", "--history-max="+strconv.Itoa(maxHistory))
	}
	return cmd
}

// deploy runs "helm install" or "helm upgrade", as verb says, and adds the new revision to the ownership record. No
// other helm may be working on the release.
func (r Release) deploy(ctx context.Context, env *resource.Env, c *kube.Client, state *releaseState, verb action,
	want desired) error {
	revisions := state.history
	stored, err := readBase(ctx, c, revisions)
	if err != nil {
		return err
	}
	if err := state.prepareHistory(ctx, c, stored); err != nil {
		return err
	}

	cmd := r.command(state, verb, want, r.redactor(want, stored))
	// prepare runs once helm has rendered the revision, before it changes any object.
	cmd.prepare = func(ctx context.Context, next storedRelease) error {
		deleted, err := state.deletedByRevision(ctx, c, verb, stored, next)
		if err != nil {
			return err
		}
		if err := r.checkPlanned(deleted.dropped); err != nil {
			return err
		}
		return volume.Retain(ctx, env, c, deleted.all)
	}

	if verb == install {
		flags, err := r.prepareInstall(ctx, c, revisions)
		if err != nil {
			return kubeapi.MarkTransient(err)
		}
		cmd.flags = append(cmd.flags, flags...)
	}

	// The labels tell later runs which host runs helm until when, and what the revision was created from.
	newNumber := revisions.latest().number() + 1
	hostAndDeadline := r.claim(env.Kernel.Now().Add(cmd.limit))
	labels := with(hostAndDeadline, map[string]string{ChartLabel: r.Name, digestLabel: want.digest,
		revisionLabel: strconv.Itoa(newNumber)})
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		cmd.flags = append(cmd.flags, "--labels="+key+"="+labels[key])
	}

	env.ReportProgress(fmt.Sprintf("helm %s %s (%s)", verb, r.Name, kube.OneLine(want.chart.title())))
	// The record must be updated even if helm fails, so helm's error is returned afterwards.
	_, helmErr := r.run(ctx, env, c, cmd)
	after, err := r.readState(ctx, c, state.Entry)
	if err == nil {
		err = after.save(ctx, c) // adds the UID of the new revision, even if it has failed
	}
	if helmErr != nil {
		return fmt.Errorf("%w%s", helmErr, r.explainFailure(ctx, env, c, newNumber, cmd.redactor))
	}
	return err
}

// prepareHistory edits the stored revisions so that Helm accepts a new one. It marks an unfinished latest revision as
// failed, and removes objects of kinds that are no longer served from the manifest of the upgrade base. stored is the
// content of that base.
func (s *releaseState) prepareHistory(ctx context.Context, c *kube.Client, stored storedRelease) error {
	revisions := s.history
	manifest, err := withoutUnserved(ctx, c, stored.Manifest)
	if err != nil {
		return err
	}

	base, _ := revisions.upgradeBase()
	for _, rev := range revisions {
		var change edit
		if rev.Name == revisions.latest().Name && rev.status().unfinished() {
			change.failure = "Interrupted; resumed by Kubewright"
		}
		if rev.Name == base.Name && manifest != stored.Manifest {
			change.manifest = &manifest
			// The manifest now lacks objects. Clear the digest label, so that a later run does not take the revision
			// for up to date and repair the release from it.
			change.labels = map[string]string{digestLabel: ""}
		}

		if change.failure == "" && change.manifest == nil {
			continue
		}
		if err := s.editRevision(ctx, c, rev, change); err != nil {
			return err
		}
	}
	return nil
}

// prepareInstall deletes the revisions beyond maxHistory, which "helm install" does not do. It returns
// --create-namespace only if the namespace is missing, because Helm would also label a namespace that exists.
func (r Release) prepareInstall(ctx context.Context, c *kube.Client, h history) (flags []string, err error) {
	for _, old := range h[:max(0, len(h)-maxHistory+1)] {
		if err := c.Delete(ctx, old.ref()); err != nil {
			return nil, fmt.Errorf("deleting %s: %w", old.ref(), err)
		}
	}
	_, err = c.Get(ctx, kube.NamespaceRef(r.Namespace))
	if kube.IsNotFound(err) {
		return []string{"--create-namespace"}, nil
	}
	return nil, err
}

// explainFailure returns a suffix for helm's error, with details from the failed revision that helm omits: the template
// of a rejected object, and the reason why a hook's Job is not complete. It returns "" if there are none. number is the
// revision that helm tried to create.
func (r Release) explainFailure(ctx context.Context, env *resource.Env, c *kube.Client, number int,
	hide redactor) string {
	revisions, _, err := readHistory(ctx, c, r.entry())
	if err != nil || revisions.latest().number() != number {
		return ""
	}
	stored, err := readStored(ctx, c, revisions.latest())
	if err != nil {
		return ""
	}

	var details []string
	objects, err := releaseObjects(ctx, c, r.Namespace, r.Name, stored.Manifest)
	if err != nil {
		details = append(details, err.Error())
	}

	for _, o := range objects {
		// Helm's description of the failure names a rejected object in this form.
		mention := o.GetNamespace() + "/" + o.GetName() + " " + o.GroupVersionKind().String()
		if strings.Contains(stored.Info.Description, mention) {
			details = append(details, o.name()+" comes from "+o.source)
		}
	}

	for _, hook := range stored.Hooks {
		if phase := hook.LastRun.Phase; phase == "" || phase == "Succeeded" { // not run, or not the cause
			continue
		}
		details = append(details, "the hook comes from "+kube.OneLine(hook.Path))
		objects, _ := releaseObjects(ctx, c, r.Namespace, r.Name, hook.Manifest)
		if ready, _ := workload.CheckReady(ctx, env, c, refsOf(objects)); ready.Why.Failed() {
			details = append(details, hide.text(ready.Why.Message))
		}
	}

	if len(details) == 0 {
		return ""
	}
	return "; " + strings.Join(words.Truncate(details, kubeapi.MaxNames), "; ")
}
