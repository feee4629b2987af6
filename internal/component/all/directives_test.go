package all_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// oldestSystemd is the systemd version of RHEL 8, the oldest supported distribution (docs/install/hosts.md).
const oldestSystemd = 239

// directives lists the directives that Kubewright writes, by the systemd version that introduced them. The source is
// "Added in version" in the manual pages of systemd 257; 0 means that they give no version. A directive that gained
// values later is listed with its value, and a command with its prefix.
var directives = map[int]string{
	0: "CapabilityBoundingSet Environment EnvironmentFile ExecReload ExecStart ExecStartPre ExecStop ExecStopPost " +
		"Group IOSchedulingClass IOSchedulingPriority LimitCORE LimitNOFILE LimitNPROC Nice NotifyAccess=all " +
		"OOMScoreAdjust PrivateTmp=yes RemainAfterExit Restart=always RestartSec RootDirectory SystemMaxUse " +
		"Type=notify Type=oneshot User Accept BindIPv6Only ListenStream MaxConnections OnActiveSec " +
		"OnUnitInactiveSec StandardInput=socket StandardOutput=journal SyslogIdentifier SyslogLevel InhibitDelayMaxSec " +
		"LimitMEMLOCK",
	186: "Storage",
	187: "KillMode=process NoNewPrivileges",
	188: "TimeoutStartSec TimeoutStopSec",
	189: "SuccessExitStatus",
	197: "OnCalendar",
	198: "DefaultLimitNOFILE DefaultLimitMEMLOCK DefaultLimitCORE",
	201: "After Before Conflicts DefaultDependencies Description Documentation PartOf ReloadPropagatedFrom " +
		"BindsTo ConditionPathExists RequiresMountsFor WantedBy Wants",
	208: "CPUAccounting MemoryAccounting Slice",
	209: "AccuracySec KillMode=mixed PrivateDevices SystemCallArchitectures",
	211: "RestrictAddressFamilies RuntimeDirectory",
	212: "Persistent",
	214: "ProtectHome=yes ProtectSystem=full",
	218: "Delegate=yes",
	227: "TasksAccounting TasksMax",
	229: "AmbientCapabilities RuntimeMaxSec StartLimitIntervalSec",
	230: "TriggerLimitBurst",
	231: "ExecReload+ ExecStartPre+ ExecStop+ ExecStopPost+ MemoryDenyWriteExecute ReadWritePaths",
	232: "DynamicUser ProtectControlGroups=yes ProtectKernelModules ProtectKernelTunables ProtectSystem=strict " +
		"MaxConnectionsPerSource",
	233: "BindReadOnlyPaths MountAPIVFS RestrictNamespaces",
	234: "RuntimeDirectoryMode",
	235: "IPAddressAllow IPAddressDeny LockPersonality",
	236: "LogLevelMax CollectMode",
}

// introducedIn returns the first systemd version that understands a line of a unit file.
func introducedIn(line string) (version int, known bool) {
	name, value, _ := strings.Cut(line, "=")
	if strings.HasPrefix(name, "Exec") {
		prefix, _, _ := strings.Cut(value, "/")
		name += strings.Trim(prefix, "-")
	}
	for version, names := range directives {
		if all := strings.Fields(names); slices.Contains(all, name) || slices.Contains(all, line) {
			return version, true
		}
	}
	return 0, false
}

// An older systemd ignores directives that it does not know, and the service runs without them.
func TestOldestSystemdKnowsAllDirectives(t *testing.T) {
	t.Setenv("PASSWORD", "of the registry")
	clusters := slices.Collect(maps.Values(alltest.Topologies(t)))
	clusters = append(clusters,
		alltest.Recorded{File: clustertest.PlanesFile + clustertest.WorkerFile + "timeSync: {mode: chrony}\n" +
			`network: {plugin: routed}
hostPreparation: {ulimits: {memlock: unlimited, core: 0}}
runtime: {proxy: {url: "http://10.0.0.1:3128"}}
kubelet:
  kubeReserved: {memory: 500Mi}
  enforceNodeAllocatable: [pods, kube-reserved]
`}, alltest.Recorded{File: clustertest.PlanesFile +
			`- {name: w1, address: 10.0.0.21, roles: [worker], runtime: {name: cri-o}}
- {name: w2, address: 10.0.0.22, roles: [worker], runtime: {name: docker}}
- {name: r1, address: 10.0.0.31, roles: [registry]}
registry: {address: 10.0.0.31, users: [{username: admin, passwordEnv: PASSWORD}]}
`})

	lines := map[string]string{} // each line, and a file that contains it
	for _, r := range clusters {
		for _, b := range []*bundle.Bundle{clustertest.WithOptional(clustertest.Everything()),
			withoutHostImages(clustertest.Everything())} {
			w := r.Input(t)
			f := w.Hosts["cp1"]
			f.NoExec = facts.ProgramDirs()
			w.Hosts["cp1"] = f
			steps, _ := all.Standard(b)(w)
			for _, s := range steps {
				for _, r := range s.Resources {
					if f, is := r.(files.File); is && strings.HasPrefix(f.Path, "/etc/systemd/") {
						for line := range strings.SplitSeq(strings.ReplaceAll(string(f.Content), "\\\n", ""), "\n") {
							lines[line] = f.Path
						}
					}
				}
			}
		}
	}

	for _, line := range []string{"MountAPIVFS=yes", "ProtectSystem=full", "User=haproxy", "Persistent=true",
		"Slice=runtime.slice", "Before=sysinit.target", "RuntimeDirectory=kubewright-registry"} {
		if lines[line] == "" {
			t.Errorf("no test cluster has a unit with %s", line)
		}
	}

	for _, unit := range []string{"crio.service", "docker.service"} {
		if !slices.Contains(slices.Collect(maps.Values(lines)), "/etc/systemd/system/"+unit) {
			t.Errorf("no test cluster has %s", unit)
		}
	}

	for line, file := range lines {
		if line == "" || line[0] == '#' || line[0] == '[' {
			continue
		}
		if version, known := introducedIn(line); !known {
			t.Errorf("%s has %q: look up the systemd version that introduced it, and add it to the table", file, line)
		} else if version > oldestSystemd {
			t.Errorf("%s has %q, which needs systemd %d", file, line, version)
		}
	}
}
