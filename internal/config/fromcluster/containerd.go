package fromcluster

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource/container"
)

const (
	containerdDropIns = "/etc/containerd/conf.d/*.toml"
	cniBinaries       = "/opt/cni/bin"

	criPlugin      = "io.containerd.grpc.v1.cri"
	runtimePlugin  = "io.containerd.cri.v1.runtime"
	imagesPlugin   = "io.containerd.cri.v1.images"
	transferPlugin = "io.containerd.transfer.v1.local"

	runcOptions = "plugins." + runtimePlugin + ".containerd.runtimes.runc.options."
	downloads   = "max_concurrent_downloads"
)

// containerd adds the settings that differ from the defaults of the host's containerd, under their names in version 3
// of the configuration. Most hosts have a copy of all defaults in config.toml.
func (r *reader) containerd() {
	r.unit(containerdUnit)
	if binary := r.binaries[containerdUnit]; path.Base(binary) == "containerd" {
		r.request.Containerd = binary
	}
	var defaultConfig map[string]any
	if toml.Unmarshal([]byte(r.details.ContainerdDefaults), &defaultConfig) != nil {
		r.invalid = append(r.invalid, `the output of "containerd config default"`)
	}

	defaults := settings{}
	defaults.addContainerd(defaultConfig)
	r.addContainerd(defaultConfig)
	// Read the main file, and then the files that it imports.
	queue := []string{cmp.Or(r.take(containerdUnit, "--config"), container.ConfigPath)}
	for i := 0; i < len(queue); i++ {
		config := r.document(queue[i], toml.Unmarshal)
		r.addContainerd(config)
		r.recordOrigins(queue[i], config)
		for _, pattern := range stringsIn(config["imports"]) {
			queue = lists.AppendNew(queue, r.glob(relativeTo(queue[i], pattern))...)
		}
	}

	r.registries()
	// Remove the settings that only repeat a default, and so cannot be lost.
	r.remove(containerdConfig, func(s setting) bool {
		switch {
		// Keep these even at their defaults: Kubewright sets them, so a default can be lost too. Debian has its own
		// default for bin_dirs.
		case oneOf(s.field(), "root "+runcOptions+"SystemdCgroup"), s.leaf() == "bin_dirs":
			return false
		case s.field() == runcOptions+"BinaryName" && path.Base(r.text(s.area, s.path...)) == "runc":
			return true // runc is the default, in whichever directory
		}
		zeroWithoutDefault := !defaults.has(s.area, s.path...) && isZero(s.value)
		return defaults.keeps(s) || isFormerDefault(s) || zeroWithoutDefault
	})

	// Kubewright sets the download limit in the transfer plugin, so compare it there.
	if s, isSet := r.settings[keyOf(containerdConfig, "plugins", imagesPlugin, downloads)]; isSet {
		delete(r.settings, s.key())
		r.set(containerdConfig, s.value, "plugins", transferPlugin, downloads)
	}
}

// formerDefaults lists the defaults of containerd 1.6 and 1.7 that containerd 2 ignores, or has under other names.
// They remain in config.toml when the package is upgraded. Former defaults that still have an effect are carried.
const formerDefaults = `grpc.address="/run/containerd/containerd.sock" grpc.max_recv_message_size=16777216
	grpc.max_send_message_size=16777216 runtime.v1.linux.runtime="runc" runtime.v1.linux.shim="containerd-shim"
	internal.v1.restart.interval="10s" internal.v1.tracing.sampling_ratio=1
	internal.v1.tracing.service_name="containerd"
	transfer.v1.local.unpack_config=[{"differ":"","platform":"linux/amd64","snapshotter":"overlayfs"}]
	transfer.v1.local.unpack_config=[{"differ":"","platform":"linux/arm64/v8","snapshotter":"overlayfs"}]`

func isFormerDefault(s setting) bool {
	return oneOf(strings.TrimPrefix(s.field(), "plugins.io.containerd.")+"="+encode(s.value), formerDefaults)
}

// recordOrigins records whether a configuration file sets the pause image or registry.mirrors.
func (r *reader) recordOrigins(file string, config map[string]any) {
	for _, name := range []string{"cri", criPlugin, imagesPlugin} {
		plugin := objectAt(config, "plugins", name)
		if plugin["sandbox_image"] != nil || objectAt(plugin, "pinned_images")["sandbox"] != nil {
			r.pauseFile = file
		}
		if len(objectAt(plugin, "registry", "mirrors")) > 0 {
			r.mirrorFiles = lists.AppendNew(r.mirrorFiles, file)
		}
	}
}

// relativeTo resolves a path that appears in a file.
func relativeTo(file, name string) string {
	if path.IsAbs(name) {
		return name
	}
	return path.Join(path.Dir(file), name)
}

// addContainerd adds the settings of one configuration file, under their names in version 3 of the configuration.
func (all settings) addContainerd(config map[string]any) {
	fromFile := settings{}
	fromFile.flatten(containerdConfig, config)
	for _, s := range fromFile.sorted() {
		// Version 3 splits the CRI plugin of the earlier versions into several plugins.
		if len(s.path) > 2 && s.path[0] == "plugins" && oneOf(s.path[1], "cri "+criPlugin) {
			s.path = append([]string{"plugins"}, migrateCRI(s.path[2:])...)
		}
		switch leaf := &s.path[len(s.path)-1]; {
		case oneOf(s.field(), "version imports"), oneOf(*leaf, "sandbox_image sandbox"),
			slices.Contains(s.path, "io.containerd.internal.v1.opt"):
			// These describe the file itself, the pause image that the bundle replaces, and a plugin that Kubewright
			// disables.
			continue
		case *leaf == "sandbox_mode":
			*leaf = "sandboxer"
		case oneOf(*leaf, "bin_dir bin_dirs") && slices.Contains(s.path, "cni"):
			if isZero(s.value) {
				continue
			}
			// A host that joins later has plugins only in the standard directory.
			*leaf = "bin_dirs"
			s.value = lists.AppendNew(stringsIn(s.value), cniBinaries)
		}

		all[s.key()] = s
	}
}

// migrateCRI returns the plugin and path that a setting of the CRI plugin has in containerd 2 (migrateConfig in
// plugins/cri).
func migrateCRI(at []string) []string {
	plugin := runtimePlugin
	switch {
	case oneOf(dotted(at),
		"containerd.snapshotter containerd.disable_snapshot_annotations containerd.discard_unpacked_layers"):
		plugin = imagesPlugin
		at = at[len(at)-1:]
	case oneOf(at[0], "registry stats_collect_period "+downloads), strings.HasPrefix(at[0], "image_"):
		plugin = imagesPlugin
	case at[0] == "disable_tcp_service", strings.Contains(at[0], "stream"):
		plugin = criPlugin
	}
	return append([]string{plugin}, at...)
}

// fitsDropIn reports whether a containerd setting keeps working in a drop-in. Kubewright depends on the socket, the
// state directory, the snapshotter and the cgroup driver, and containerd 2 has dropped the first runtime API.
func fitsDropIn(s setting) bool {
	if s.path[0] != "plugins" {
		return !oneOf(s.field(), "state grpc.address ttrpc.address plugin_dir")
	}
	return len(s.path) > 2 && strings.HasPrefix(s.path[1], "io.containerd.") &&
		!oneOf(s.path[1], "io.containerd.runtime.v1.linux io.containerd.server.v1.grpc") &&
		!oneOf(s.path[2], "snapshotter registry systemd_cgroup") && s.field() != runcOptions+"SystemdCgroup" &&
		!slices.Contains(s.path, "default_runtime") && !slices.Contains(s.path, "untrusted_workload_runtime") &&
		s.value != "io.containerd.runc.v1" && s.value != "io.containerd.runtime.v1.linux"
}
