package adopt

import (
	"path"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
)

// trialSteps returns the steps that test containerd's future configuration while the adoption can still be aborted.
func (w *applyRound) trialSteps() (steps []plan.Step) {
	for _, s := range w.Steps {
		program, installsContainerd := lists.Find(resourcesOf[files.Program](s),
			func(program files.Program) bool { return program.Name == v1alpha1.Containerd })
		if !installsContainerd || s.Key() != runtime.Step {
			continue
		}

		// A copy of the new containerd is installed under another name. It is placed next to its final path, because
		// /var may be mounted with noexec.
		program.Name += "-trial"
		program.From = program.Path // the binary's path in the bundle stays the same
		program.Path += "-trial"
		program.Commands = nil // the copy gets no symlinks

		trial := takeover.ContainerdTrial{Program: program, Dir: takeover.Dir, DropIns: map[string]string{},
			DropInDir: path.Dir(container.ConfigPath) + "/conf.d"}
		for _, f := range resourcesOf[files.File](s) {
			if f.Path == container.ConfigPath {
				trial.Config = string(f.Content)
			} else if path.Dir(f.Path) == trial.DropInDir && path.Ext(f.Path) == ".toml" {
				trial.DropIns[path.Base(f.Path)] = string(f.Content)
			}
		}

		steps = append(steps, newStep(s.Host, "containerd trial", trial))
	}
	return steps
}
