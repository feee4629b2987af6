package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/upgrade"
)

// addUpgradeFindings reports API servers that still emulate the previous minor version during an upgrade.
func (c *checker) addUpgradeFindings() {
	for _, s := range (upgrade.State{Cluster: c.cluster, Hosts: c.hosts}).Servers() {
		if s.EffectiveMinor < upgrade.Minor(s.Version) {
			c.warn(condition.UpgradeUnfinished, s.Host,
				fmt.Sprintf("an upgrade is in progress: API server %s emulates 1.%d", s.Version, s.EffectiveMinor),
				"Run \"kubewright plan\" to see what the upgrade is waiting for and whether it can be rolled back")
		}
	}
}

// addVersionFindings reports hosts that differ in their Kubernetes version, or may differ in their bundle revision.
func (c *checker) addVersionFindings() {
	if revisions := c.parts.BundleRevisions; revisions.Mixed() {
		c.warn(condition.UpgradeUnfinished, "",
			fmt.Sprintf("a change of the bundle has not finished on all hosts, which may have %s", revisions),
			`Run "kubewright apply" once all hosts are reachable`)
	}
	if len(c.parts.Versions) < 2 {
		return
	}

	var all []string
	for _, v := range c.parts.Versions {
		all = append(all, v.Version)
	}

	c.warn(condition.UpgradeUnfinished, "", "Kubernetes versions differ: "+strings.Join(all, ", "),
		"Run \"kubewright plan\" to see the remaining changes")
	c.addSkewFindings()
}

// endOfLifeNotice is the time before the end of life of a minor version during which status warns.
const endOfLifeNotice = 90 * 24 * time.Hour

// addEndOfLifeFinding warns if upstream has stopped fixing the oldest running minor version, or stops soon.
func (c *checker) addEndOfLifeFinding() {
	for _, running := range c.parts.Versions { // sorted, oldest first
		minor := semver.MajorMinor(running.Version)
		end, known := c.endsOfLife[minor]
		if !known || end.Sub(c.now) > endOfLifeNotice {
			continue
		}

		format := "Kubernetes %s reaches its end of life on %s, and then gets no security fixes"
		if c.now.After(end) {
			format = "Kubernetes %s reached its end of life on %s, and gets no security fixes"
		}
		c.warn(condition.EndOfLife, "", fmt.Sprintf(format, minor, end.Format(time.DateOnly)),
			`Upgrade to a newer minor version: "kubewright version" lists them, and "kubewright plan --to VERSION" `+
				"previews the upgrade")
		return
	}
}

// apiServerVersions returns the oldest and the newest version of the API servers. Both are empty if none is known.
func (c *checker) apiServerVersions() (oldest, newest string) {
	for _, cp := range c.parts.ControlPlanes {
		version := cp.APIServer.Version
		if !semver.IsValid(version) {
			continue
		}
		if oldest == "" || semver.Compare(version, oldest) < 0 {
			oldest = version
		}
		if semver.Compare(version, newest) > 0 {
			newest = version
		}
	}
	return oldest, newest
}

// addSkewFindings reports the kubelets whose version an API server does not support.
func (c *checker) addSkewFindings() {
	oldest, newest := c.apiServerVersions()
	const tooNewFormat = "unsupported version skew: the kubelet is at %s and an API server at %s; a kubelet must not be newer"
	const tooOldFormat = "unsupported version skew: the kubelet is at %s and an API server at %s; a kubelet may be at most " +
		"%d minor versions older"
	for _, n := range c.parts.Nodes {
		remedy := applyRepairs
		if n.Address == "" {
			remedy = "Install a supported kubelet on the node yourself: it is not in the cluster file"
		}
		switch {
		case oldest == "" || !semver.IsValid(n.Version): // a version is unknown, so there is nothing to compare
		case semver.Compare(semver.MajorMinor(n.Version), semver.MajorMinor(oldest)) > 0:
			c.fail(condition.VersionSkew, n.Name, fmt.Sprintf(tooNewFormat, n.Version, oldest), remedy)
		case upgrade.Minor(newest)-upgrade.Minor(n.Version) > upgrade.MaxKubeletSkew:
			c.fail(condition.VersionSkew, n.Name, fmt.Sprintf(tooOldFormat, n.Version, newest, upgrade.MaxKubeletSkew),
				remedy)
		}
	}
}

// VersionStatus lists the components that run one Kubernetes version.
type VersionStatus struct {
	Version string `json:"version"`
	// Of names the components that run this version, for example "kubelet on w1".
	Of []string `json:"of"`
}

// versions returns the Kubernetes versions that are known to be running.
func versions(s Status) []VersionStatus {
	list := []VersionStatus{}
	add := func(version, component string) {
		if version == "" {
			return
		}
		i := slices.IndexFunc(list, func(v VersionStatus) bool { return v.Version == version })
		if i < 0 {
			list = append(list, VersionStatus{Version: version})
			i = len(list) - 1
		}
		list[i].Of = append(list[i].Of, component)
	}

	for _, c := range s.ControlPlanes {
		add(c.APIServer.Version, "kube-apiserver on "+c.Host)
		add(c.ControllerManager.Version, "kube-controller-manager on "+c.Host)
		add(c.Scheduler.Version, "kube-scheduler on "+c.Host)
	}

	for _, n := range s.Nodes {
		add(n.Version, "kubelet on "+n.Name)
	}

	slices.SortStableFunc(list, func(a, b VersionStatus) int {
		return cmp.Or(semver.Compare(a.Version, b.Version), strings.Compare(a.Version, b.Version))
	})
	return list
}
