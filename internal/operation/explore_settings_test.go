package operation

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// A setting is a section of a cluster file, or of a pool, whose effect on hosts the model knows.
type setting string

const (
	harmlessSysctl    setting = `hostPreparation: {sysctls: {` + keepalive + `: "700"}}`
	harmlessKubelet   setting = "kubelet: {maxPods: 120}"
	crashesKubelet    setting = "kubelet: {maxPods: 13}"
	breaksNewPods     setting = "kubelet: {config: {podPidsLimit: 1}}"
	breaksApplication setting = `hostPreparation: {sysctls: {` + noIPv6 + `: "1"}}`
	changesBack       setting = `hostPreparation: {sysctls: {` + forwarding + `: "0"}}`
	// The content of these files does not matter.
	badDropIn     setting = "files: [{source: doc.go, path: " + kubeletDefaults + "}]"
	breaksNetwork setting = "files: [{source: doc.go, path: " + badNetwork + "}]"
	locksOut      setting = "files: [{source: doc.go, path: " + hostsDeny + "}]"
)

const (
	keepalive       = "net.ipv4.tcp_keepalive_time"
	noIPv6          = "net.ipv6.conf.lo.disable_ipv6"
	forwarding      = "net.ipv4.ip_forward"
	kubeletDefaults = "/etc/default/kubelet"
	badNetwork      = "/etc/cni/net.d/0-bad.conflist"
	hostsDeny       = "/etc/hosts.deny"
)

func badSettings() []setting {
	return []setting{crashesKubelet, breaksNewPods, breaksApplication, changesBack, badDropIn, breaksNetwork, locksOut}
}

// settingsState is the part of a simulated machine that settings change.
type settingsState struct {
	// sysctls holds the kernel parameters that were set.
	sysctls map[string]string
	// kubeletCrashes is true if the kubelet last started with a setting that it rejects.
	kubeletCrashes bool
	// deletedPods counts how often the user's Pod was replaced.
	deletedPods int
}

func (s settingsState) sysctl(name string) string {
	if name == forwarding {
		return cmp.Or(s.sysctls[name], "1")
	}
	return cmp.Or(s.sysctls[name], "0")
}

// has reports whether a host has received a bad setting.
func (w *clusterModel) has(host string, s setting) bool {
	m := w.machines[host]
	switch s {
	case crashesKubelet:
		return bytes.Contains(w.contents[m.files[checkpoint.Config]], []byte("maxPods: 13\n"))
	case breaksNewPods:
		return bytes.Contains(w.contents[m.files[checkpoint.Config]], []byte("podPidsLimit: 1\n"))
	case breaksApplication:
		return m.sysctl(noIPv6) == "1"
	case changesBack:
		return strings.Contains(m.files[facts.SysctlFilePath], forwarding+"=0")
	case badDropIn:
		return m.files[kubeletDefaults] != ""
	case breaksNetwork:
		return m.files[badNetwork] != ""
	case locksOut:
		return m.files[hostsDeny] != ""
	}
	return false
}

func isUsersFile(path string) bool {
	return path == kubeletDefaults || path == badNetwork || path == hostsDeny
}

// modelledSetting returns the resource that stands for r if a setting can change r, and nil otherwise.
func modelledSetting(r resource.Resource) resource.Resource {
	known := func(name string) bool { return name == keepalive || name == noIPv6 || name == forwarding }
	switch r := r.(type) {
	case kernel.Sysctl:
		if known(r.Name) {
			return r
		}
	case kernel.SysctlFile:
		f := files.File{Path: r.Path, Digest: "sysctls"}
		for _, p := range r.Parameters {
			if known(p.Name) {
				f.Digest += " " + p.Name + "=" + p.Value
			}
		}
		return f
	case files.File:
		if isUsersFile(r.Path) || r.Path == files.HealthyFilePath {
			return r
		}
	}
	return nil
}
