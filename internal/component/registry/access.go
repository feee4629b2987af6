package registry

import (
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// installed returns the widest access that the reachable registry hosts grant now, including those that leave the
// cluster. It ignores the facts of other hosts, so that a worker cannot make the registry public.
func installed(c *cluster.Cluster, hosts map[string]facts.Host, leaving []facts.Leaver) (widest facts.Registry) {
	add := func(r facts.Registry) {
		widest.Public = widest.Public || r.Public
		widest.UndecidedUsers = append(widest.UndecidedUsers, r.UndecidedUsers...)
		widest.Mirrored = append(widest.Mirrored, r.Mirrored...)
	}
	for _, h := range c.With(v1alpha1.RegistryRole) {
		add(hosts[h.Name].Registry)
	}
	for _, l := range leaving {
		if l.Host != nil && slices.Contains(l.Roles, string(v1alpha1.RegistryRole)) {
			add(l.Host.Registry)
		}
	}
	return widest
}

// accessBefore returns the access that a host keeps where the cluster file states none. A new host follows its peers.
// Any other keeps its own, so that a peer which missed a decision cannot undo it.
func accessBefore(own, ofPeers facts.Registry) facts.Registry {
	if own.Installed {
		return own
	}
	return ofPeers
}

// isPublic reports whether pulls need no login.
func isPublic(r v1alpha1.OwnRegistry, before facts.Registry) bool {
	if r.Public != nil {
		return *r.Public
	}
	return r.PullCredentials == nil && before.Public
}

// awaitsNodeLogins reports whether a public registry must stay so for one more round, in which nodes get their login.
func awaitsNodeLogins(c *cluster.Cluster, before facts.Registry) bool {
	return before.Public && c.NodePasswordIsNew
}

// rightsOf returns the rights of the user at an index of registry.users.
func rightsOf(r v1alpha1.OwnRegistry, index int, before facts.Registry) registry.Rights {
	switch user := r.Users[index]; {
	case r.IsAdmin(index):
		return registry.Rights{Admin: true}
	case user.Projects != nil:
		return registry.Rights{Projects: user.Projects}
	default:
		return registry.Rights{Undecided: slices.Contains(before.UndecidedUsers, user.Username)}
	}
}

// hashPasswords returns all accounts of the registry, without rights. It is slow.
func hashPasswords(c *cluster.Cluster) registry.Users {
	salt := func(name string) string { return "kubewright/" + c.Name + "/" + name }
	accounts := registry.Users{}
	for _, u := range c.Registry.Users {
		accounts[u.Username] = registry.NewUser(salt(u.Username), c.RegistryPasswords[u.Username], registry.Rights{})
	}
	if nodes := c.NodeLogin(); nodes.Credentials != nil {
		name := nodes.Credentials.Username
		accounts[name] = registry.NewNodeUser(salt(name), nodes.Password)
	}
	return accounts
}

// usersFile returns the file with the accounts and their rights.
func usersFile(c *cluster.Cluster, accounts registry.Users, before facts.Registry) files.File {
	users := maps.Clone(accounts)
	for i, u := range c.Registry.Users {
		account := users[u.Username]
		account.Rights = rightsOf(c.Registry, i, before)
		users[u.Username] = account
	}

	f := jsonFile(registry.UsersPath, users).AsSecret(c.Has(cluster.RegistryUsers))
	f.Random = c.NodePasswordIsNew
	return f
}

// mirrored returns the repositories to which "kubewright bundle push" writes, if they are in a user's project. The
// others need no entry, because only administrators can write outside projects.
func mirrored(in component.Context, h v1alpha1.Host, before facts.Registry) []string {
	var repositories []string
	for _, part := range in.BundleOf(h).Parts {
		if part.Kind == bundle.Image {
			repositories = append(repositories, repositoryOf(part.Name))
		}
	}

	applications := in.Cluster.Applications
	if collection := applications.Collected; collection != nil && collection.Err == nil {
		for _, image := range collection.Images {
			repositories = append(repositories, repositoryOf(image.Name))
		}
	} else if len(applications.Manifests)+len(applications.Charts) > 0 { // another workstation may have a collection
		repositories = append(repositories, before.Mirrored...)
	}

	repositories = lists.Filter(repositories, func(repository string) bool {
		return slices.ContainsFunc(in.Cluster.Registry.Users, func(u v1alpha1.RegistryUser) bool {
			return slices.Contains(u.Projects, registry.Project(repository))
		})
	})
	slices.Sort(repositories)
	return slices.Compact(repositories)
}

// repositoryOf returns the full name of an image without its host, tag and digest.
func repositoryOf(image string) string {
	_, path, _ := strings.Cut(image, "/")
	path, _, _ = strings.Cut(path, "@")
	path, _, _ = strings.Cut(path, ":")
	return path
}

// Undecided returns a finding for each kind of access that the registry grants only because it did so before. Removing
// that access could cut off clients, so it waits until the cluster file states a decision.
func Undecided(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	return undecidedFindings(c.Registry, installed(c, hosts, nil))
}

func undecidedFindings(r v1alpha1.OwnRegistry, current facts.Registry) (findings []plan.Finding) {
	if r.Public == nil && isPublic(r, current) {
		findings = append(findings, plan.Finding{Reason: condition.RegistryUndecided, Subject: "registry.public",
			Message: "anyone who can reach the registry can still pull all images: requiring a login is held back, " +
				"because it could cut off clients outside the cluster",
			Remedy: "Set registry.public: false to require a login, which nodes have automatically, or " +
				"registry.public: true to stay public, and apply"})
	}

	var names []string
	for i, user := range r.Users {
		if rightsOf(r, i, current).Undecided {
			names = append(names, user.Username)
		}
	}
	if len(names) > 0 {
		findings = append(findings, plan.Finding{Reason: condition.RegistryUndecided, Subject: "registry.users",
			Message: words.List(names, 5) + " can still overwrite every image in the registry, including those of " +
				"Kubernetes: limiting that is held back, because it could break their pushes",
			Remedy: "In registry.users, give each of them projects: [NAME], projects: [] to only pull, or " +
				"admin: true, and apply"})
	}
	return findings
}
