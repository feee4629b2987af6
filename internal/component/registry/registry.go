package registry

import (
	"encoding/json"
	"net/netip"
	"path"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/source"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/keyuse"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/mount"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Step is the name of the step on each host.
const Step = "registry"

const (
	// distribution is the name of the CNCF Distribution binary in the bundle.
	distribution    = "registry"
	ownProgram      = "/usr/local/bin/kubewright-registry"
	certificatePath = credential.PKIDir + "/registry"
)

// Steps returns a step for each reachable registry host, and their findings.
func Steps(in component.Context) (steps []plan.Step, _ []plan.Finding) {
	c := in.Cluster
	if lacking := Lacking(c, in.Bundle); lacking != nil {
		return nil, lacking
	}
	if !c.HasRegistry() {
		return nil, leaving(in)
	}

	steps = passwordSteps(in)
	accounts := hashPasswords(c)
	current := installed(c, in.Hosts, in.Leaving)
	for _, h := range in.With(v1alpha1.RegistryRole) {
		before := accessBefore(in.Hosts[h.Name].Registry, current)
		inputs := []resource.Resource{settingsFile(in, h, before), usersFile(c, accounts, before)}
		steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step},
			Disruption: plan.Disruption{Group: cluster.RegistryHosts},
			Order: plan.Order{Needs: []plan.Goal{component.Prepared(h.Name), component.CAs(h.Name)},
				Provides: []plan.Goal{keyuse.Goal(in, h)}},
			Resources: resources(in, h, inputs), Health: plan.Health{Ensures: ensures(c, h)}})
	}
	return steps, append(leaving(in), undecidedFindings(c.Registry, current)...)
}

// Lacking returns a blocking finding if the cluster has a registry and the bundle does not contain one.
func Lacking(c *cluster.Cluster, b *bundle.Set) []plan.Finding {
	if b.HasProgram(distribution) || !c.HasRegistry() {
		return nil
	}
	return []plan.Finding{component.Lacks(c, b, "the registry")}
}

// leaving returns a warning about the images on each registry host that was removed from the cluster file.
func leaving(in component.Context) (list []plan.Finding) {
	for _, l := range in.Leaving {
		if slices.Contains(l.Roles, string(v1alpha1.RegistryRole)) {
			list = append(list, plan.Finding{Host: l.Name, Severity: plan.Risky,
				Message: "the registry on this host will be stopped: its images stay on disk, but images that no " +
					"other host has are no longer served",
				Remedy: "Add the new registry hosts in a separate apply first, and check them with \"kubewright " +
					"status\""})
		}
	}
	return list
}

// resources returns the binaries, settings, certificate, data directory and units of the registry on a host. A new
// certificate reloads the registry, and a change of its other inputs restarts it.
func resources(in component.Context, h v1alpha1.Host, settings []resource.Resource) []resource.Resource {
	spec := in.Cluster.Registry
	program, _ := component.Program(in.BundleOf(h), distribution)
	certificate := credential.Certificate{Path: certificatePath, Request: keyuse.Request(in, request(spec, h))}
	readAtStart := slices.Concat([]resource.Resource{program, files.OwnProgram{Path: ownProgram}}, settings,
		[]resource.Resource{files.NewFile(facts.UnitDir+"/"+Unit, service(spec))})

	// never purged, because the images are user data
	data := files.Directory{Path: spec.DataDir, Mode: 0o700, Owner: user}
	unit := systemd.Unit{Name: Unit, Active: true, Enabled: true, RestartOn: []resource.ID{data.ID()},
		ReloadOn: []resource.ID{certificate.ID()}}
	for _, input := range readAtStart {
		unit.RestartOn = append(unit.RestartOn, input.ID())
	}

	return slices.Concat([]resource.Resource{mount.Required{Dir: spec.DataDir},
		files.Directory{Path: registry.ConfigDir}, data, certificate}, readAtStart,
		[]resource.Resource{files.NewFile(facts.UnitDir+"/"+collectUnit, collectService(spec)), unit})
}

// request returns the request for a registry host's certificate. It covers the shared address and the host's own, so
// that each host can be reached directly.
func request(r v1alpha1.OwnRegistry, h v1alpha1.Host) pki.Request {
	wanted := pki.Request{CA: pki.Kubernetes, CommonName: h.Name, Server: true}
	names := []string{registry.PeerName, h.Name, r.Address, cluster.NodeAddress(h)}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if a, err := netip.ParseAddr(name); err == nil {
			wanted.Addresses = append(wanted.Addresses, a)
		} else if name != "" {
			wanted.DNSNames = append(wanted.DNSNames, name)
		}
	}
	return wanted
}

// settingsFile returns the settings of the registry on a host, including its replication peers and the addresses from
// which they may connect.
func settingsFile(in component.Context, h v1alpha1.Host, before facts.Registry) files.File {
	c := in.Cluster
	settings := registry.Settings{Host: h.Name, Listen: c.RegistryAt(h), Peers: map[string]string{},
		Program: bundle.ProgramPath(distribution), DataDir: c.Registry.DataDir, RunDir: runDir, CA: cluster.RegistryCA,
		Certificate:    path.Join(runDir, path.Base(certificatePath)),
		UsersFile:      path.Join(runDir, path.Base(registry.UsersPath)),
		Private:        !isPublic(c.Registry, before) && !awaitsNodeLogins(c, before),
		DeclaredPublic: c.Registry.Public != nil && *c.Registry.Public, Mirrored: mirrored(in, h, before)}
	for _, peer := range c.With(v1alpha1.RegistryRole) {
		if peer.Name != h.Name {
			settings.Peers[peer.Name] = c.RegistryAt(peer)
		}
	}

	if len(settings.Peers) > 0 {
		settings.Sources = source.Allowed(c, in.Hosts, c.With(v1alpha1.RegistryRole))
	}
	return jsonFile(registry.SettingsPath, settings)
}

func jsonFile(path string, content any) files.File {
	text, _ := json.MarshalIndent(content, "", "  ") // strings and maps of them always encode
	return files.NewFile(path, string(text)+"\n")
}
