package systemd

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/settings"
)

// StartCopyDropIn is the file name of the drop-in that makes a container runtime copy its configuration when it starts.
// Changing it needs no restart.
const StartCopyDropIn = "10-kubewright-start-copy.conf"

// startCopyDir returns the directory that holds a unit's copies. Its file "invocation" names the start that made them.
func startCopyDir(unit string) string { return resource.Dir + "/started/" + unit }

// StartCopyDirectives returns the content of StartCopyDropIn for files and directories with plain names. Other
// installers restart the runtime too, so only the unit itself can record which settings the process has read.
func StartCopyDirectives(unit string, paths ...string) string {
	return fmt.Sprintf(`[Service]
ExecStartPre=-/bin/sh -c 'exec 2>/dev/null; umask 077; d=%s; rm -rf $$d; mkdir -p $$d; \
  cp -RL --parents %s $$d; printenv INVOCATION_ID >$$d/invocation'
`, startCopyDir(unit), strings.Join(paths, " "))
}

// hasStartCopy reports whether the copies belong to the unit's running process. systemd links each running unit to the
// ID of its start.
func hasStartCopy(env *resource.Env, unit string) bool {
	running, err := env.Files.Stat("/run/systemd/units/invocation:" + unit)
	copied, _ := resource.ReadFile(env, startCopyDir(unit)+"/invocation")
	return err == nil && running.Link+"\n" == string(copied)
}

// hasSettingsOfStart reports whether a runtime's configuration file has the same settings as when the unit started. It
// reports false if there is no copy of the file.
func hasSettingsOfStart(env *resource.Env, unit, file string) bool {
	format, isRuntime := map[string]settings.Format{"containerd.service": settings.Containerd,
		facts.CRIOUnit: settings.CRIO, facts.DockerUnit: settings.Docker}[unit]
	if !isRuntime || !hasStartCopy(env, unit) {
		return false
	}
	atStart, err := resource.ReadFile(env, startCopyDir(unit)+file)
	if err != nil {
		return false
	}
	current, err := resource.ReadFile(env, file)
	return err == nil && format.Equal(atStart, current)
}
