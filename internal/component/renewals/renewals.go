// Package renewals plans automatic certificate renewal on control plane nodes, etcd hosts and registry hosts: the
// binary, its settings and the units that start it. It finds the certificates in the steps of the other components.
// Package renewal implements the renewal itself.
package renewals

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/source"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/renewal"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Step is the name of the step on each host.
const Step = "certificate renewal"

// permissions lists the certificates that control plane nodes sign for each host, and the addresses from which each
// host may request them.
type permissions struct {
	grants  map[string]map[string]pki.Request
	sources source.Addresses
	// copyHolders names the workers that may download backups through the signer's socket.
	copyHolders []string
}

// StepsAfter returns a renewal step for each host that has certificates in the other steps.
func StepsAfter(in component.Context, others []plan.Step) (steps []plan.Step, problems []plan.Finding) {
	certificateSteps := certifying(others)
	// Record the source addresses of the hosts that request certificates, and of all registry hosts. A registry on a
	// control plane node requests none, but the other registries need its recorded addresses while it is unreachable.
	copyHolders := in.Cluster.CopyHolders(in.Hosts)
	hostsWithSources := slices.Concat(signingClients(in.Cluster), in.Cluster.With(v1alpha1.RegistryRole), copyHolders)
	granted := permissions{grants: grants(in, certificateSteps), sources: source.Allowed(in.Cluster, in.Hosts,
		hostsWithSources), copyHolders: cluster.Names(copyHolders)}
	for _, h := range in.Cluster.Hosts {
		if len(certificateSteps[h.Name]) == 0 {
			continue
		}
		s, err := step(in, h, certificateSteps[h.Name], granted)
		if err != nil {
			return nil, []plan.Finding{{Host: h.Name, Severity: plan.Error,
				Message: "internal error, please report it: cannot encode the certificate renewal settings: " +
					err.Error()}}
		}
		steps = append(steps, s)
	}
	return steps, nil
}

// certified reports whether r is a certificate that the timer renews. It excludes KubeletCertificate, because kubelets
// renew those certificates themselves.
func certified(r resource.Resource) bool {
	_, is := r.(resource.Certified)
	_, kubelets := r.(credential.KubeletCertificate)
	return is && !kubelets
}

// certifying returns the steps that contain certificates, by host.
func certifying(steps []plan.Step) map[string][]plan.Step {
	byHost := map[string][]plan.Step{}
	for _, s := range steps {
		if slices.ContainsFunc(s.Resources, certified) {
			byHost[s.Host] = append(byHost[s.Host], s)
		}
	}
	return byHost
}

// grants returns the certificate requests that control plane nodes sign for other hosts, by host and resource ID.
// certificateSteps holds the steps with certificates of each reachable host.
func grants(in component.Context, certificateSteps map[string][]plan.Step) map[string]map[string]pki.Request {
	requests := map[string]map[string]pki.Request{}
	records := source.Recorded(in.Cluster, in.Hosts)
	for _, h := range signingClients(in.Cluster) {
		steps := certificateSteps[h.Name]
		_, reachable := in.Hosts[h.Name]
		if !reachable {
			steps = ifReachable(in, h.Name)
		}

		requests[h.Name] = map[string]pki.Request{}
		for _, s := range steps {
			for _, r := range s.Resources {
				certificate, ok := withoutRotationState(r).(resource.Certified)
				if !ok || !certified(r) {
					continue
				}
				id := r.ID().String()
				request := certificate.Requested()
				// An etcd peer certificate may contain an address that only the host itself reports, so an unreachable
				// host keeps the addresses of its recorded grant.
				if !reachable {
					request.Addresses = records.Certified(h.Name, id, request.Addresses)
				}
				requests[h.Name][id] = request
			}
		}
	}
	return requests
}

// ifReachable returns the steps with certificates that an unreachable host would have if it were reachable. A host must
// not lose its grants because it was down during an apply.
func ifReachable(in component.Context, host string) (steps []plan.Step) {
	in.Hosts = maps.Clone(in.Hosts)
	in.Hosts[host] = facts.Host{}
	for _, one := range in.All {
		if !one.PreparesHosts {
			more, _ := one.Steps(in) // findings about placeholder facts are meaningless
			steps = append(steps, certifying(more)[host]...)
		}
	}
	return steps
}

// step returns the step that installs the renewal timer on a host, and the signer if the host signs for others. It runs
// after the host's certificateSteps, so that the timer never carries out a change that failed during an apply.
func step(in component.Context, h v1alpha1.Host, certificateSteps []plan.Step, granted permissions) (plan.Step, error) {
	hostSettings, err := settings(in, h, certificateSteps, granted)
	if err != nil {
		return plan.Step{}, err
	}
	text, err := json.MarshalIndent(hostSettings, "", "  ")
	if err != nil {
		return plan.Step{}, err
	}

	file := files.NewFile(renewal.SettingsPath, string(text)+"\n")
	file.Mode = 0o600
	program := files.OwnProgram{Path: "/usr/local/bin/kubewright-renewal"}
	renewalStep := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step}, Resources: []resource.Resource{program}}
	// A key rotation waits for the new settings, because a certificate may have moved to the kubelet CA. An urgent
	// rotation does not wait, because this step runs after the backup step, which could delay it.
	if !in.Urgent {
		renewalStep.Provides = []plan.Goal{component.KeysInUse}
	}

	for _, other := range certificateSteps {
		renewalStep.Requires = append(renewalStep.Requires, plan.After(other.StepID))
		for _, r := range other.Resources {
			if existing, ok := r.(files.OwnProgram); ok { // reuse the copy that the backup step installs
				program = existing
				renewalStep.Resources = nil
			}
		}
	}

	renewalStep.Resources = append(renewalStep.Resources, file)
	renewalStep.Resources = append(renewalStep.Resources, timer(program.Path, in.Cluster.CertificateValidity())...)
	if signs(in.Cluster, h) {
		renewalStep.Resources = append(renewalStep.Resources, signer(program.Path, granted)...)
	}
	return renewalStep, nil
}
