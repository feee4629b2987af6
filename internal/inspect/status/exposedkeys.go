package status

import (
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// exposedKeysReports returns a report for each reachable host that receives user-supplied files without a mode. The
// hosts search their copies, because status does not read the sources.
func (v *statusData) exposedKeysReports() map[string][]resource.Report {
	reports := map[string][]resource.Report{}
	for _, h := range v.cluster.Hosts {
		var paths []string
		for _, f := range v.cluster.Files {
			if f.Mode == "" && f.IsFor(h) {
				paths = append(paths, f.Path)
			}
		}
		if len(paths) > 0 && v.unreachable(h.Name) == "" {
			reports[h.Name] = []resource.Report{files.ExposedKeysReport{Paths: paths}}
		}
	}
	return reports
}

// addExposedKeyFindings reports the private keys that stay world-readable until the user decides their mode.
func (c *checker) addExposedKeyFindings() {
	for _, h := range c.cluster.Hosts {
		found, queried := c.exposedKeys[h.Name]
		if !queried {
			continue
		}

		var paths []string
		if why := found.Get(files.ExposedKeysReport{}, &paths); why != "" {
			c.unchecked.add(why, "the modes of private keys on "+h.Name)
		}
		for _, path := range paths {
			c.fail(condition.KeyExposed, h.Name, files.ExposedKeyMessage(path), files.ExposedKeyRemedy)
		}
	}
}
