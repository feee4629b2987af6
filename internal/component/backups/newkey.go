package backups

import (
	"slices"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// settingsStep is the name of the step that prepares a control plane node for a new backup key.
const settingsStep = "backup settings"

// stepsAroundNewKey is like Steps, but in a round that replaces the backup key, it updates the timers' program and
// settings before a host gets any new key. An earlier release's program would encrypt the new keys to the old backup
// key, and outdated settings to a recipient that the user has just removed. These resources get a step of their own,
// because neither the API server nor the backup directory may delay the replacement of stolen keys.
func stepsAroundNewKey(in component.Context) ([]plan.Step, []plan.Finding) {
	steps, findings := Steps(in)
	if !rotation.ReplacesBackupKey(in.Moves) {
		return steps, findings
	}

	early := []resource.ID{files.Directory{Path: backup.Dir}.ID(), files.OwnProgram{Path: program}.ID(),
		files.File{Path: backup.SettingsPath}.ID()}
	var added []plan.Step
	for i, s := range steps {
		first := plan.Step{StepID: plan.StepID{Host: s.Host, Name: settingsStep},
			Order: plan.Order{Requires: in.First(s.Host), Provides: []plan.Goal{component.BackupSettings}}}
		var rest []resource.Resource
		for _, r := range s.Resources {
			if slices.Contains(early, r.ID()) {
				first.Resources = append(first.Resources, r)
			} else {
				rest = append(rest, r)
			}
		}
		if first.Resources == nil {
			continue
		}

		steps[i].Resources = rest
		steps[i].Requires = append(slices.Clip(s.Requires), plan.After(first.StepID))
		added = append(added, first)
	}
	return append(added, steps...), findings
}
