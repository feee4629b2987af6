package gather

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Limits for each kernel configuration file. Larger files, later settings and longer settings are ignored.
const (
	maxConfigSize    = limited.MiB
	maxSettings      = 1000
	maxSettingLength = 256
)

// kernelConfig reads the files that set kernel parameters and disable modules.
func (g *gatherer) kernelConfig(firewall string) facts.KernelConfig {
	config := facts.KernelConfig{SysctlConf: g.sysctlFile(facts.SysctlConfPath)}
	for _, file := range g.dropIns("sysctl.d") {
		// Skip Kubewright's own files, and links to sysctl.conf, which is already read.
		if strings.HasPrefix(path.Base(file), "zz-kubewright") || g.linksToSysctlConf(file) {
			continue
		}
		config.SysctlD = appendIfSet(config.SysctlD, g.sysctlFile(file))
	}

	if firewall == "ufw" { // ufw applies its own file of kernel parameters when it starts
		for line := range strings.Lines(g.configText("/etc/default/ufw")) {
			if key, value := setting(line, "="); key == "IPT_SYSCTL" {
				config.UFW = g.sysctlFile(strings.Trim(value, "'"))
			}
		}
	}

	for _, file := range g.dropIns("modprobe.d") {
		config.DisabledModules = appendIfSet(config.DisabledModules,
			facts.ConfigFile{Path: file, Settings: parseModprobe(g.configText(file))})
	}

	config.DisabledModules = appendIfSet(config.DisabledModules,
		facts.ConfigFile{Path: "/proc/cmdline", Settings: parseCommandLine(g.configText("/proc/cmdline"))})
	forwarding, _ := g.env.Kernel.Sysctl("net.ipv4.ip_forward") // the plan reports an unreadable parameter
	config.NoForwarding = forwarding == "0"
	forwarding, _ = g.env.Kernel.Sysctl("net.ipv6.conf.all.forwarding")
	config.NoIPv6Forwarding = forwarding == "0"
	return config
}

func appendIfSet(list []facts.ConfigFile, f facts.ConfigFile) []facts.ConfigFile {
	if len(f.Settings) == 0 {
		return list
	}
	return append(list, f)
}

// dropIns returns the *.conf files of a directory such as sysctl.d, sorted by file name. A file in /etc masks one with
// the same name in /run, which masks those in the library directories.
func (g *gatherer) dropIns(dir string) []string {
	byName := map[string]string{}
	for _, root := range []string{"/etc", "/run", "/usr/local/lib", "/usr/lib", "/lib"} {
		names, _ := g.env.Files.List(path.Join(root, dir)) // most of these directories do not exist
		for _, name := range names {
			if strings.HasSuffix(name, ".conf") && !strings.HasPrefix(name, ".") {
				byName[name] = cmp.Or(byName[name], path.Join(root, dir, name))
			}
		}
	}
	return lists.Map(slices.Sorted(maps.Keys(byName)), func(name string) string { return byName[name] })
}

// linksToSysctlConf reports whether file is a symbolic link to /etc/sysctl.conf, as 99-sysctl.conf usually is.
func (g *gatherer) linksToSysctlConf(file string) bool {
	i, err := g.env.Files.Stat(file)
	return err == nil && (i.Link == facts.SysctlConfPath || path.Join(path.Dir(file), i.Link) == facts.SysctlConfPath)
}

// configText returns the text of another program's file, or "" if it is unreadable, which is no reason to fail a host.
func (g *gatherer) configText(file string) string {
	r, err := g.env.Files.Open(file)
	if err != nil {
		return ""
	}
	defer func() { _ = r.Close() }()
	text, _ := limited.ReadAll(r, maxConfigSize)
	return string(text)
}

// sysctlFile reads a file of kernel parameters, and compares them with their current values.
func (g *gatherer) sysctlFile(file string) facts.ConfigFile {
	settings := parseSysctls(g.configText(file))
	if len(settings) == 0 {
		return facts.ConfigFile{}
	}
	for i, s := range settings {
		value, err := g.env.Kernel.Sysctl(s.Name)
		settings[i].Current = err == nil && strings.Join(strings.Fields(value), " ") == s.Value
	}
	return facts.ConfigFile{Path: file, Settings: settings}
}

// parseSysctls parses sysctl.conf(5) and sysctl.d(5). It marks the settings within Kubewright's block as managed, and
// skips comments and settings that exceed the limits.
func parseSysctls(text string) []facts.Setting {
	var list []facts.Setting
	inManagedBlock := false
	for i, line := range strings.Split(text, "\n") {
		switch {
		case strings.HasPrefix(line, files.BlockBegin):
			inManagedBlock = true
		case strings.HasPrefix(line, files.BlockEnd):
			inManagedBlock = false
		}

		name, value := setting(line, "=")
		name, hasDash := strings.CutPrefix(name, "-")
		// A line "-name" without a value excludes the parameter from glob patterns.
		isExclusion := hasDash && !strings.Contains(line, "=")
		isComment := strings.ContainsAny(name, "#;")
		isIncomplete := name == "" || (value == "" && !isExclusion)
		exceedsLimits := len(name)+len(value) > maxSettingLength || len(list) == maxSettings
		if isComment || isIncomplete || exceedsLimits {
			continue
		}
		list = append(list, facts.Setting{Line: i + 1, Name: facts.DottedSysctl(strings.TrimPrefix(name, "/")),
			Value: strings.Join(strings.Fields(value), " "), Managed: inManagedBlock})
	}
	return list
}

// parseModprobe returns the lines of modprobe.d(5) that disable a module. An install command counts only if it is true
// or false, because other commands usually load the module themselves.
func parseModprobe(text string) []facts.Setting {
	var list []facts.Setting
	for i, line := range strings.Split(text, "\n") {
		words := strings.Fields(line)
		disables := (len(words) > 1 && words[0] == "blacklist") ||
			(len(words) > 2 && words[0] == "install" && slices.Contains([]string{"true", "false"}, path.Base(words[2])))
		if disables && len(words[1]) <= maxSettingLength && len(list) < maxSettings {
			list = append(list, disabledModule(i+1, words[1], words[0]))
		}
	}
	return list
}

// parseCommandLine returns the modules that the kernel command line disables.
func parseCommandLine(text string) []facts.Setting {
	var list []facts.Setting
	for word := range strings.FieldsSeq(text) {
		if key, names, _ := strings.Cut(word, "="); key == "module_blacklist" || key == "modprobe.blacklist" {
			for name := range strings.SplitSeq(names, ",") {
				list = append(list, disabledModule(1, name, key))
			}
		}
	}
	return list
}

func disabledModule(line int, name, directive string) facts.Setting {
	return facts.Setting{Line: line, Name: strings.ReplaceAll(name, "-", "_"), Value: directive}
}
