// Package backups plans scheduled backups of the cluster's state and keys on control plane nodes: the backup binary,
// its settings and the systemd timers that start it. It derives steps from the cluster model and the bundle and
// performs no I/O. Package backup defines the backups themselves.
package backups

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/keyuse"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/mount"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Step is the name of the step on each control plane node.
const Step = "backups"

// Report returns the report on the backups stored on a control plane node.
func Report(c *cluster.Cluster) etcdmember.BackupsReport {
	return etcdmember.BackupsReport{Directory: c.Backup.Directory}
}

// Steps returns a step for each reachable control plane node and each worker that holds copies, and findings about the
// backup configuration.
//
// in.PreviousBundle is set only during the stage of a minor upgrade that only a restore can undo. Steps then adds a
// step that takes a backup first, or a warning from noUpgradeBackup that explains why no backup is taken.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	if in.Cluster.Etcd.External.Wanted() {
		return nil, noUpgradeBackup(in, "your responsibility, because etcd is external")
	}
	// The backup key is missing in a cluster that predates backups, until all control plane nodes are reachable.
	if in.Shared[credential.BackupKey] == "" {
		return oldCopies(in), noUpgradeBackup(in, "not set up until all control plane nodes are reachable")
	}
	if in.Cluster.Backup.Disabled {
		return append(oldBackups(in), oldCopies(in)...), noUpgradeBackup(in, "disabled (backup.disabled)")
	}

	calendar, every, err := calendar(in.Cluster.Backup.Schedule)
	if err != nil {
		return nil, []plan.Finding{{Severity: plan.Error, Message: "backup.schedule: " + err.Error(),
			Remedy: "Correct the schedule in the cluster file"}}
	}

	testBundle := cmp.Or(in.PreviousBundle, in.Bundle) // test backups with the version that took them
	problems := testFindings(in, testBundle)

	var steps []plan.Step
	for _, h := range in.Cluster.With(v1alpha1.ControlPlane) {
		if _, reachable := in.Hosts[h.Name]; !reachable {
			continue
		}
		encoded, err := json.MarshalIndent(settings(in, h, every), "", "  ")
		if err != nil {
			return nil, []plan.Finding{{Severity: plan.Error,
				Message: "cannot encode the backup settings: " + err.Error()}}
		}
		steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step}, Order: stepOrder(in, h),
			Resources: hostResources(in, h, string(encoded)+"\n", calendar, testBundle)})
	}

	steps = append(steps, copySteps(in)...)

	if !canTest(testBundle) {
		problems = append(problems, noUpgradeBackup(in, "untested, so none is taken automatically")...)
	} else if in.PreviousBundle != nil {
		steps = append(steps, preUpgradeStep(in))
	}
	return steps, problems
}

// stepOrder returns the goals that the step on a control plane node waits for and contributes to.
func stepOrder(in component.Context, h v1alpha1.Host) plan.Order {
	order := plan.Order{Needs: []plan.Goal{component.APIServer(h.Name)}}
	if in.PreviousBundle != nil { // API servers wait for the pre-upgrade backup, so this step cannot wait for them
		order.Needs = []plan.Goal{component.KeysPlaced}
	}
	order.Needs = append(order.Needs, in.AfterFirstPods()...)
	if !in.Urgent { // a broken backup directory must not delay the revocation of a stolen key
		order.Provides = []plan.Goal{component.KeysInUse}
	}
	return order
}

// hostResources returns the directories, binaries, settings and timers on a control plane node. It omits the binaries
// and the timer for testing backups if testBundle cannot test them.
func hostResources(in component.Context, h v1alpha1.Host, settingsJSON, calendar string,
	testBundle *bundle.Set) []resource.Resource {
	dir := in.Cluster.Backup.Directory
	list := []resource.Resource{
		mount.Required{Dir: dir},
		files.Directory{Path: backup.Dir, Mode: 0o700, Purge: true},
		defaultDirectory(),
		files.OwnProgram{Path: program},
		credential.Certificate{Path: client,
			Request: keyuse.Request(in, pki.Request{CA: pki.Etcd, CommonName: "kubewright-backup", Client: true})},
		// The settings hold secrets, and are withheld if this command has not read all of them.
		files.NewFile(backup.SettingsPath, settingsJSON).AsSecret(
			in.Cluster.Has(cluster.StoreKeys | cluster.BackupHeartbeat)),
	}
	if len(in.Cluster.Backup.Recipients) == 0 {
		list = append(list, defaultRecipients(in))
	}
	// A custom directory is declared without Purge, so that a reset of the host keeps the backups in it.
	if dir != v1alpha1.DefaultBackups {
		list = append(list, files.Directory{Path: dir, Mode: 0o700})
	}

	proxy := component.IgnoreProxyUnless(component.KeptProxy(in.Cluster, h, in.Hosts[h.Name]).Backups)
	backupUnits := units("kubewright-backup", "Back up the state and keys of the cluster", "take", calendar, proxy)
	if !canTest(testBundle) {
		return append(list, backupUnits...)
	}
	testUnits := units("kubewright-backup-test", "Restore the newest backups, to see that they can be", "test",
		weekly(in.Cluster, h), proxy)
	return slices.Concat(list, programs(in.BundleFrom(testBundle, h)), backupUnits, testUnits)
}

// defaultRecipients returns the record of the recipients for a cluster file that names none. It merges the records of
// the control plane nodes, which differ if an apply has created recipients while the only node with a record was down.
func defaultRecipients(in component.Context) etcdmember.BackupRecipients {
	record := facts.BackupRecipients{ClusterKey: in.Shared[credential.BackupKey]}
	for _, f := range in.AllFacts() { // only trusted hosts have this fact
		if recorded := f.Kubernetes.BackupRecipients; recorded.ClusterKey == record.ClusterKey {
			record.Keys = append(record.Keys, recorded.Keys...)
		}
	}
	slices.Sort(record.Keys)
	record.Keys = slices.Compact(record.Keys)
	return etcdmember.BackupRecipients{BackupRecipients: record, ClusterID: in.ClusterID}
}

// testFindings returns findings about the binaries for testing backups that a bundle lacks.
func testFindings(in component.Context, b *bundle.Set) []plan.Finding {
	var findings []plan.Finding
	if b.Pulled() && !b.HasProgram(component.APIServerMember()) {
		findings = append(findings, noAPIServer(in, b))
	}
	if missing := missingProgram(b); missing != "" {
		findings = append(findings, plan.Finding{
			Message: fmt.Sprintf("backups are not tested: the bundle for Kubernetes %s does not contain the %s binary",
				b.Kubernetes, missing),
			Remedy: component.Recreate(b)})
	}
	return findings
}

// noAPIServer returns the finding for a bundle that an older Kubewright pulled without the kube-apiserver binary. It
// blocks the stage of an upgrade that needs a tested backup.
func noAPIServer(in component.Context, b *bundle.Set) plan.Finding {
	f := plan.Finding{Severity: plan.ErrorIf(in.PreviousBundle != nil),
		Remedy: "Pull it again with " + b.Request().String() + ", then apply",
		Message: "backups cannot be tested or opened: the bundle for Kubernetes " + b.Kubernetes +
			" was pulled without the kube-apiserver binary"}
	if in.NextBundle != nil || in.PreviousBundle != nil {
		f.Message += ", and the second stage of the upgrade needs a tested backup"
	}
	return f
}

// noUpgradeBackup returns a warning that no backup will be taken before an upgrade that only a restore can undo. It
// returns nil if no such upgrade is in progress.
func noUpgradeBackup(in component.Context, why string) []plan.Finding {
	if in.PreviousBundle == nil {
		return nil
	}
	return []plan.Finding{{Severity: plan.Risky, Message: "cluster backups are " + why +
		": take a backup before the upgrade, or you cannot roll back to " + in.PreviousBundle.Kubernetes}}
}

// preUpgradeStep returns the step that takes a backup before API servers move to another minor version. It runs after
// the host's backup settings are written, and uses them.
func preUpgradeStep(in component.Context) plan.Step {
	return plan.Step{
		StepID: plan.StepID{Host: in.Executor, Name: "backup before the upgrade"},
		Order: plan.Order{Provides: []plan.Goal{component.Saved},
			Requires: []plan.Prerequisite{plan.After(plan.StepID{Host: in.Executor, Name: Step})}},
		Resources: []resource.Resource{etcdmember.BackupBefore{
			What: "Kubernetes " + semver.MajorMinor(in.Bundle.Kubernetes), Of: in.PreviousBundle.Kubernetes,
			Directory: in.Cluster.Backup.Directory,
		}},
	}
}

// defaultDirectory returns the default backup directory. Every control plane node declares it regardless of the cluster
// file, so existing backups survive when backups are moved or disabled. A reset removes it.
func defaultDirectory() resource.Resource {
	return files.Directory{Path: v1alpha1.DefaultBackups, Mode: 0o700, Purge: true}
}

// oldBackups returns steps that preserve the backups taken before backups were disabled.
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
	// program is the binary that the timers start.
	program = "/usr/local/bin/kubewright-backup"
	// client is the path, without extension, of the etcd client certificate for backups.
	client = credential.PKIDir + "/backup-etcd-client"
)

// testPrograms returns the names of the binaries needed to test backups.
func testPrograms() []string { return []string{"etcd", "etcdutl"} }

// missingProgram returns the first binary for testing backups that the bundle lacks, or "". Bundles that predate the
// backup feature lack them.
func missingProgram(b *bundle.Set) string {
	return lists.First(testPrograms(), func(name string) bool { return !b.HasProgram(name) })
}

// canTest reports whether a bundle has the etcd binaries for testing backups.
func canTest(b *bundle.Set) bool { return missingProgram(b) == "" }

// programs returns the binaries needed to test backups.
func programs(b *bundle.Bundle) (list []resource.Resource) {
	for _, name := range testPrograms() {
		program, _ := component.Program(b, name)
		list = append(list, program)
	}
	if server, found := component.Program(b, component.APIServerMember()); found {
		list = append(list, server)
	}
	return list
}

// settings returns the backup settings for a control plane node. every is the longest interval between two scheduled
// backups. While in.PreviousBundle is set, during a minor upgrade, backups are labelled with the old version.
func settings(in component.Context, h v1alpha1.Host, every time.Duration) backup.Settings {
	c := in.Cluster
	s := backup.Settings{
		Format: backup.Format, Cluster: c.Name, Host: h.Name,
		Kubernetes: cmp.Or(in.PreviousBundle, in.Bundle).Kubernetes,
		Directory:  c.Backup.Directory, Every: every,
		Retention: backup.Retention{Hourly: *c.Backup.Retention.Hourly, Daily: *c.Backup.Retention.Daily,
			Weekly: c.Backup.Retention.Weekly},
		Recipients: c.Backup.Recipients, Identity: credential.BackupKey, Signing: true,
		Services: strings.Join(c.Network.ServiceRanges, ","),
		Keys: backup.Keys{Directory: credential.PKIDir, ServiceAccount: credential.ServiceAccountKey,
			ServiceAccountPublic: credential.ServiceAccountPublic, Encryption: credential.EncryptionConfig},
		Files: Files(),
		Etcd: backup.Etcd{Servers: servers(c, h), CA: credential.PKIDir + "/" + pki.Etcd + ".crt",
			Certificate: client + ".crt", Key: client + ".key"},
		API: c.APIServers(h.Name), Kubeconfig: "/etc/kubernetes/admin.conf", HeartbeatURL: c.HeartbeatURL,
	}

	for _, store := range c.Stores {
		s.Stores = append(s.Stores, StoreOf(store))
	}
	return s
}

// StoreOf converts a backup store from the cluster file into S3 connection settings.
func StoreOf(s cluster.Store) backup.S3 {
	return backup.S3{
		Called: s.Name, Endpoint: s.Endpoint, Region: s.Region, Bucket: s.Bucket, Prefix: s.Prefix,
		VirtualHost: !*s.PathStyle, CAs: s.CAs, Proxy: proxyURL(s),
		AccessKey: s.Credentials.Username, SecretKey: s.SecretKey, SessionToken: s.Token, InstanceRole: s.InstanceRole,
	}
}

// proxyURL returns the URL of a store's proxy, including the login, or "" if the store has no proxy.
func proxyURL(s cluster.Store) string {
	switch {
	case s.Proxy == nil:
		return ""
	case s.Proxy.Credentials == nil:
		return s.Proxy.URL
	}
	login := url.UserPassword(s.Proxy.Credentials.Username, s.ProxyPassword)
	return strings.Replace(s.Proxy.URL, "://", "://"+login.String()+"@", 1)
}

// servers returns the client URLs of the etcd members, with the member on h first.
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

// Files returns the paths that a backup includes from a control plane node: the shared keys and Kubewright's state
// files.
func Files() []string {
	var list []string
	for _, name := range pki.CAs() {
		list = append(list, credential.PKIDir+"/"+name+".crt", credential.PKIDir+"/"+name+".key")
	}
	list = append(list, credential.SharedFiles()...)
	list = append(list, rotation.RecordPath, facts.BackupRecipientsFile)
	return append(list, files.IdentityPath, files.ClusterFilePath, files.HealthyFilePath, protocol.InventoryFile,
		protocol.HistoryLogFile, protocol.HistoryActionsFile)
}
