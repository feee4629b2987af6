// Package backups has control planes save the cluster's state and keys by themselves: a program, what it is told, and
// timers that start it. It decides by the model and the bundle, and does nothing itself; what a backup is, it leaves to
// package backup.
package backups

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/agent"
	"github.com/kubewright/kubewright/internal/backup"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/mount"
	"github.com/kubewright/kubewright/internal/rotation"
)

// Step is the name of the step on each control plane.
const Step = "backups"

// Taken says whether a cluster has backups taken at all: of an external etcd they are somebody else's.
func Taken(c *cluster.Cluster) bool { return !c.Backup.Disabled && !c.Etcd.External.Wanted() }

// Report looks at the backups of a control plane.
func Report(c *cluster.Cluster) etcdmember.BackupsReport {
	return etcdmember.BackupsReport{Directory: c.Backup.Directory}
}

// Steps are a step for each control plane that answered, and what to know of backups.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	if in.Cluster.Etcd.External.Wanted() || in.Shared[credential.BackupKey] == "" {
		return nil, unsaved(in, "yours to take: etcd is external")
	}
	if in.Cluster.Backup.Disabled {
		return oldBackups(in), unsaved(in, "not taken (backup.disabled)")
	}
	calendar, every, err := calendar(in.Cluster.Backup.Schedule)
	if err != nil {
		return nil, []plan.Finding{{Blocks: true, Message: "backup.schedule: " + err.Error(),
			Remedy: "Correct it in the cluster file"}}
	}
	var problems []plan.Finding
	if len(in.Cluster.Backup.Recipients) == 0 {
		problems = append(problems,
			plan.Finding{
				Message: "only control planes can open backups: once all of them are lost, there is no restore",
				Remedy: "\"kubewright backup key FILE\" makes a key for you to keep, whose public part belongs into " +
					"backup.recipients"})
	}
	programs, lacks := programs(cmp.Or(in.Leaves, in.Bundle)) // a backup is tested by what it is of
	if lacks != "" {
		problems = append(problems,
			plan.Finding{Message: fmt.Sprintf(
				"the bundle of Kubernetes %s has no program %s, so backups are not tested", in.Bundle.Kubernetes,
				lacks),
				Remedy: "Build it again with \"kubewright bundle build\""})
	}
	var steps []plan.Step
	for _, h := range in.Cluster.With(v1alpha1.ControlPlane) {
		if _, answered := in.Hosts[h.Name]; !answered {
			continue
		}
		told, err := json.MarshalIndent(settings(in, h, every), "", "  ")
		if err != nil {
			return nil, []plan.Finding{{Blocks: true,
				Message: "what control planes are told of backups cannot be written: " + err.Error()}}
		}
		file := files.NewFile(backup.SettingsPath, string(told)+"\n")
		file.Mode, file.Secret = 0o600, true
		s := plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step}, Needs: []plan.Goal{component.APIServer(h.Name)},
			Resources: []resource.Resource{
				mount.Required{Dir: in.Cluster.Backup.Directory},
				files.Directory{Path: backup.Dir, Mode: 0o700, Purge: true},
				defaultDirectory(),
				files.OwnProgram{Path: program},
				credential.Certificate{Path: client,
					Request: in.Request(pki.Request{CA: pki.Etcd, CommonName: "kubewright-backup", Client: true})},
				file,
			}}
		if !in.Urgent { // a broken directory for backups must not keep a stolen key valid
			s.Provides = []plan.Goal{component.KeysInUse}
		}
		if dir := in.Cluster.Backup.Directory; dir != v1alpha1.DefaultBackups {
			s.Resources = append(s.Resources, files.Directory{Path: dir, Mode: 0o700})
		}
		s.Resources = append(s.Resources, programs...)
		s.Resources = append(s.Resources, units("kubewright-backup", "Back up the state and keys of the cluster",
			"take", calendar)...)
		if lacks == "" {
			s.Resources = append(s.Resources, units("kubewright-backup-test",
				"Restore the newest backups, to see that they can be", "test", weekly(in.Cluster, h))...)
		}
		if in.Leaves != nil { // API servers wait for a backup, for which hosts have to know how to take one
			s.Needs = []plan.Goal{component.KeysPlaced}
		}
		steps = append(steps, s)
	}
	if lacks != "" {
		problems = append(problems, unsaved(in, "not tested, so none is taken now")...)
	} else if in.Leaves != nil {
		steps = append(steps, before(in))
	}
	return steps, problems
}

// unsaved says of an upgrade that only a backup undoes that there will be none.
func unsaved(in component.Context, why string) []plan.Finding {
	if in.Leaves == nil {
		return nil
	}
	return []plan.Finding{{Careful: true, Message: "backups of the cluster are " + why +
		": take one before the upgrade, or nothing leads back to " + in.Leaves.Kubernetes}}
}

// before is that there is a backup before API servers go over to another minor version, as they have been told to take
// them by now.
func before(in component.Context) plan.Step {
	return plan.Step{
		StepID:   plan.StepID{Host: in.Executor, Name: "backup before the upgrade"},
		Provides: []plan.Goal{component.Saved},
		Requires: []plan.Condition{plan.After(plan.StepID{Host: in.Executor, Name: Step})},
		Resources: []resource.Resource{etcdmember.BackupBefore{
			What: "Kubernetes " + semver.MajorMinor(in.Bundle.Kubernetes), Of: in.Leaves.Kubernetes,
			Directory: in.Cluster.Backup.Directory,
		}},
	}
}

// defaultDirectory is wanted of each control plane, whatever the cluster file says of backups: who has new ones
// elsewhere, or none any more, still has the old ones. They go with a reset.
func defaultDirectory() resource.Resource {
	return files.Directory{Path: v1alpha1.DefaultBackups, Mode: 0o700, Purge: true}
}

// oldBackups are steps that keep those which were taken before they were disabled.
func oldBackups(in component.Context) []plan.Step {
	var steps []plan.Step
	for _, h := range in.Cluster.With(v1alpha1.ControlPlane) {
		if _, answered := in.Hosts[h.Name]; answered {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step},
				Resources: []resource.Resource{defaultDirectory()}})
		}
	}
	return steps
}

const (
	// program is what timers start.
	program = "/usr/local/bin/kubewright-backup"
	// client is the certificate that etcd is asked with.
	client = credential.PKIDir + "/backup-etcd-client"
)

// programs are those by which backups are tested, and the first that a bundle lacks: one that is older than backups
// are.
func programs(b *bundle.Bundle) (list []resource.Resource, lacks string) {
	for _, name := range []string{"etcd", "etcdutl"} {
		program, found := component.Program(b, name)
		if !found {
			return nil, name
		}
		list = append(list, program)
	}
	return list, ""
}

// settings are what a control plane is told.
func settings(in component.Context, h v1alpha1.Host, every time.Duration) backup.Settings {
	c := in.Cluster
	s := backup.Settings{
		Format: backup.Format, Cluster: c.Name, Host: h.Name, Kubernetes: cmp.Or(in.Leaves, in.Bundle).Kubernetes,
		Directory: c.Backup.Directory, Every: every,
		Retention: backup.Retention{Hourly: c.Backup.Retention.Hourly, Daily: c.Backup.Retention.Daily,
			Weekly: c.Backup.Retention.Weekly},
		Recipients: c.Backup.Recipients, Identity: credential.BackupKey, Signing: true,
		Services: strings.Join(c.Network.ServiceRanges, ","),
		Keys: backup.Keys{Directory: credential.PKIDir, ServiceAccount: credential.ServiceAccountKey,
			ServiceAccountPublic: credential.ServiceAccountPublic, Encryption: credential.EncryptionConfig},
		Files: Files(),
		Etcd: backup.Etcd{Servers: servers(c, h), CA: credential.PKIDir + "/" + pki.Etcd + ".crt",
			Certificate: client + ".crt", Key: client + ".key"},
		API: c.APIServers(h.Name), Kubeconfig: "/etc/kubernetes/admin.conf",
	}
	for _, store := range c.Stores {
		s.Stores = append(s.Stores, StoreOf(store))
	}
	return s
}

// StoreOf is how a store of the cluster file is reached.
func StoreOf(s cluster.Store) backup.S3 {
	return backup.S3{
		Called: s.Name, Endpoint: s.Endpoint, Region: s.Region, Bucket: s.Bucket, Prefix: s.Prefix,
		VirtualHost: !*s.PathStyle,
		CAs:         s.CAs, AccessKey: s.Credentials.Username, SecretKey: s.SecretKey,
	}
}

// servers are where members of etcd answer, the one beside a host first.
func servers(c *cluster.Cluster, h v1alpha1.Host) []string {
	e := c.MainEtcd()
	var list []string
	for _, m := range e.Hosts {
		if m.Name == h.Name {
			list = slices.Insert(list, 0, e.LocalURL(m))
		} else {
			list = append(list, e.ClientURL(m))
		}
	}
	return list
}

// Files are those of control planes that a backup has: what all of them share, and what they remember.
func Files() []string {
	var list []string
	for _, name := range pki.CAs() {
		list = append(list, credential.PKIDir+"/"+name+".crt", credential.PKIDir+"/"+name+".key")
	}
	list = append(list, credential.SharedFiles()...)
	list = append(list, rotation.RecordPath)
	return append(list, files.IdentityPath, files.ClusterFilePath, files.HealthyFilePath, agent.InventoryFile)
}
