// Package renewals has control planes, etcd hosts and registries renew their certificates: a program, its settings,
// and the units that start it. Which certificates there are, it reads from the steps of other components; how they are
// renewed, it leaves to package renewal.
package renewals

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/source"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/renewal"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Step is the name of the step on each host.
const Step = "certificate renewal"

// permissions say what control planes sign for each host, and from which addresses the host may ask.
type permissions struct {
	grants  map[string]map[string]pki.Request
	sources source.Addresses
}

// StepsAfter are a step for each host that has certificates in the steps of others.
func StepsAfter(in component.Context, others []plan.Step) (steps []plan.Step, problems []plan.Finding) {
	byHost := certifying(others)
	// Registries on control planes ask for nothing, but their peers need the record while they are unreachable.
	recorded := slices.Concat(askers(in.Cluster), in.Cluster.With(v1alpha1.RegistryRole))
	granted := permissions{grants: grants(in, byHost), sources: source.Allowed(in.Cluster, in.Hosts, recorded)}
	for _, h := range in.Cluster.Hosts {
		if len(byHost[h.Name]) == 0 {
			continue
		}
		s, err := step(in, h, byHost[h.Name], granted)
		if err != nil {
			return nil, []plan.Finding{{Host: h.Name, Blocks: true,
				Message: "internal error, please report it: encoding the settings of renewal: " + err.Error()}}
		}
		steps = append(steps, s)
	}
	return steps, nil
}

// certified leaves out what only follows rotations: kubelets renew that.
func certified(r resource.Resource) bool {
	_, is := r.(resource.Certified)
	_, kubelets := r.(credential.KubeletCertificate)
	return is && !kubelets
}

// certifying are the steps that have certificates, by host.
func certifying(steps []plan.Step) map[string][]plan.Step {
	byHost := map[string][]plan.Step{}
	for _, s := range steps {
		if slices.ContainsFunc(s.Resources, certified) {
			byHost[s.Host] = append(byHost[s.Host], s)
		}
	}
	return byHost
}

// grants are what control planes sign for others.
func grants(in component.Context, byHost map[string][]plan.Step) map[string]map[string]pki.Request {
	all, records := map[string]map[string]pki.Request{}, source.Recorded(in.Cluster, in.Hosts)
	for _, h := range askers(in.Cluster) {
		steps := byHost[h.Name]
		_, answered := in.Hosts[h.Name]
		if !answered {
			steps = ifReachable(in, h.Name)
		}
		all[h.Name] = map[string]pki.Request{}
		for _, s := range steps {
			for _, r := range s.Resources {
				if c, ok := anyStage(r).(resource.Certified); ok && certified(r) {
					id, request := r.ID().String(), c.Requested()
					if !answered { // an etcd peer certificate may hold an address that only the host reports
						request.Addresses = records.Certified(h.Name, id, request.Addresses)
					}
					all[h.Name][id] = request
				}
			}
		}
	}
	return all
}

// ifReachable are the steps with certificates that an unreachable host would have. It must not lose its grants because
// it was off during an apply.
func ifReachable(in component.Context, host string) (steps []plan.Step) {
	in.Hosts = maps.Clone(in.Hosts)
	in.Hosts[host] = facts.Host{}
	for _, one := range in.All {
		if !one.PreparesHosts {
			more, _ := one.Steps(in) // findings about made-up facts say nothing
			steps = append(steps, certifying(more)[host]...)
		}
	}
	return steps
}

// step comes after those that it is made from, so that a timer never carries out what an apply failed at.
func step(in component.Context, h v1alpha1.Host, from []plan.Step, granted permissions) (plan.Step, error) {
	told, err := settings(in, h, from, granted)
	if err != nil {
		return plan.Step{}, err
	}
	text, err := json.MarshalIndent(told, "", "  ")
	if err != nil {
		return plan.Step{}, err
	}
	file := files.NewFile(renewal.SettingsPath, string(text)+"\n")
	file.Mode = 0o600
	program := files.OwnProgram{Path: "/usr/local/bin/kubewright-renewal"}
	s := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step}, Resources: []resource.Resource{program}}
	if !in.Urgent { // it waits for backups
		s.Provides = []plan.Goal{component.KeysInUse} // a certificate may have gone over to the kubelet CA
	}
	for _, other := range from {
		s.Requires = append(s.Requires, plan.After(other.StepID))
		for _, r := range other.Resources {
			if there, ok := r.(files.OwnProgram); ok { // that of backups: one copy is enough
				program, s.Resources = there, nil
			}
		}
	}
	s.Resources = append(append(s.Resources, file), timer(program.Path, in.Cluster.CertificateValidity())...)
	if signs(in.Cluster, h) {
		s.Resources = append(s.Resources, signer(program.Path, granted)...)
	}
	return s, nil
}
