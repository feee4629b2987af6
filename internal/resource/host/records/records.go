// Package records lists the files in which Kubewright records state on hosts, with the policy for a damaged copy of
// each. It reads these files, and has the resource that repairs one. It does not compare hosts.
package records

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// The records of package owned.
const (
	// OwnedFile lists the resources that Kubewright installed.
	OwnedFile = resource.Dir + "/owned.json"
	// PendingFile lists the changes whose dependent services have not been restarted yet.
	PendingFile = resource.Dir + "/pending.json"
)

// Holders names the hosts that have copies of the same record.
type Holders int

// The groups of hosts.
const (
	OneHost Holders = iota // each host has a record of its own
	CoreHosts
	ControlPlanes
	Nodes
)

// Policy says what happens to a damaged record of which no other host has an intact copy.
type Policy int

const (
	// Discard is for a record whose loss deletes no data and exposes no key. Apply deletes it, with a warning.
	Discard Policy = iota
	// Guard is for a record that protects data, keys or the Pod network. Apply is refused for the record's holders. If
	// there is an intact copy, the step that writes the record also repairs it.
	Guard
	// Essential is for a record without which the host's other facts would be misread, for example as those of a new
	// host. The host counts as unreachable, because no command takes that for absent.
	Essential
)

// File describes one record.
type File struct {
	Path    string
	Holders Holders
	Policy  Policy
	// Majority is true if only a majority of intact copies replaces a damaged one, because one may be outdated.
	Majority bool
	// IfLost states what is unknown without the record.
	IfLost string
	// Remedy tells the user what to do if the record is lost. With Discard, it is optional.
	Remedy string
	// check returns an error if content is not a valid record. The error is never shown, because it may quote a secret.
	check func(content []byte) error
}

// All returns the records. Files that apply derives from the cluster file, and mere caches, are not listed: a damaged
// one is an ordinary difference.
func All() []File { return slices.Concat(sharedRecords(), hostRecords(), ForUndo()) }

// sharedRecords returns the records of which several hosts have a copy.
func sharedRecords() []File {
	return []File{
		{Path: facts.ProofsFile, Holders: CoreHosts, check: decodes[facts.Proofs],
			IfLost: "it is unknown whether a failed or untested change holds back a rollout",
			Remedy: `Test the hosts with "kubewright status --probe", and undo any change that has stopped a rollout`},
		{Path: facts.RebootRequestFile, Holders: CoreHosts, check: decodes[facts.RebootRequest],
			IfLost: "it is unknown whether a reboot is unfinished, so hosts may be rebooted a second time",
			Remedy: `Look for cordoned nodes with "kubewright node list"`},
		{Path: protocol.HistoryLogFile, Holders: CoreHosts, check: checkLog,
			IfLost: "revisions are lost, and deletionProtection is on until the cluster file turns it off"},
		{Path: protocol.HistoryDir + "/" + protocol.HistoryLastRun, Holders: CoreHosts, check: decodes[history.LastRun],
			IfLost: "it is unknown whether a newer Kubewright has changed the cluster"},
		// This record is reported as the unfinished restore that its existence proves.
		{Path: facts.RestoringFile, Holders: CoreHosts, Policy: Guard, check: decodes[facts.Restoring]},
		{Path: protocol.InventoryFile, Holders: ControlPlanes, Policy: Guard, check: decodes[facts.Inventory],
			IfLost: "it is unknown which hosts belong to the cluster, and which removed ones must not join again",
			Remedy: `Make sure that the cluster file lists every host. Then delete the damaged file, and run ` +
				`"kubewright apply"`},
		{Path: rotation.RecordPath, Holders: ControlPlanes, Policy: Guard, Majority: true, check: checkKeys,
			IfLost: "the state of key rotations is unknown",
			Remedy: "Copy the file from the control plane node on which it has the highest serial, or from a backup " +
				"that was taken after the last rotation"},
		{Path: facts.ExternalFile, Holders: ControlPlanes, Policy: Guard, check: checkExternal,
			IfLost: "it is unknown which external etcd holds the cluster's data",
			Remedy: `Replace its content with the line "` + facts.ExternalCluster + `ID", where ID is ` +
				"etcd's cluster ID in hexadecimal"},
		{Path: facts.CalicoFile, Holders: Nodes, Policy: Guard, check: decodes[facts.Calico],
			IfLost: "it is unknown how Calico has allocated Pod addresses",
			Remedy: `Delete the damaged file, and apply with unchanged network settings. With network.plugin: calico, ` +
				`add --allow PluginChange`},
	}
}

// hostRecords returns the records that describe one host.
func hostRecords() []File {
	const secondReboot = `an unfinished "node reboot --run" runs its command and reboots this host a second time`
	return []File{
		{Path: files.IdentityPath, Policy: Essential, check: decodes[facts.Identity],
			IfLost: "it is unknown which cluster the host belongs to",
			Remedy: `Copy the file from another host of the same cluster. If there is none, write ` +
				`{"cluster":"ID","clusterName":"NAME"} into it, with the ID from ` + protocol.HistoryLogFile},
		{Path: facts.AdoptionFile, Policy: Essential, check: checkAdoption,
			IfLost: "the host's stage in an unfinished adoption is unknown",
			Remedy: "You can delete the file, but then adopt skips this host, and a reset leaves kubeadm's keys and " +
				"data on it"},
		{Path: OwnedFile, Policy: Guard, check: decodes[[]struct{ ID resource.ID }],
			IfLost: "it is unknown what Kubewright has installed on the host",
			Remedy: "If you cannot repair the file, delete it; what Kubewright has installed so far then stays on the " +
				"host, even after a reset"},
		{Path: PendingFile, check: decodes[[]struct{ ID resource.ID }],
			IfLost: "it is unknown whether a service still needs a restart",
			Remedy: "If the last apply did not finish on this host, reboot it"},
		{Path: facts.RebootCommandFile, check: decodes[facts.RebootCommand], IfLost: secondReboot},
		{Path: resource.Dir + "/reboot/started.json", check: decodes[facts.RebootCommand], IfLost: secondReboot},
	}
}

// ForUndo returns the records that only tell a resource what to remove from its host.
func ForUndo() (list []File) {
	add := func(loss string, names ...string) {
		for _, name := range names {
			list = append(list, File{Path: resource.Dir + "/" + name + ".json", IfLost: loss, check: decodes[struct{}]})
		}
	}
	add("a reset leaves the packages that Kubewright has installed so far", "packages", "packages-dnf",
		"packages-zypper")
	add("a reset leaves the images that Kubewright has loaded so far", "images", "docker-images")
	add("images that are no longer needed stay pinned", "collected-images-containerd")
	add("the ports that Kubewright has opened so far stay open after a reset", "firewall-ufw", "firewall-ufw-interface",
		"firewall-firewalld", "firewall-firewalld-interface")
	return list
}

var (
	errInvalid = errors.New("invalid record")
	errNewer   = errors.New("record of a later release")
)

// decodes checks a JSON record. Later releases may add fields, so unknown ones are accepted.
func decodes[T any](content []byte) error { return json.Unmarshal(content, new(T)) }

func checkLog(content []byte) error {
	_, err := history.Parse(content)
	return err
}

func checkKeys(content []byte) error {
	if len(content) == 0 { // Parse takes nil for the content of an absent file
		return errInvalid
	}
	_, err := rotation.Parse(content)
	if errors.Is(err, rotation.ErrLaterFormat) {
		return errNewer
	}
	return err
}

func checkAdoption(content []byte) error {
	var r facts.AdoptionRecord
	if json.Unmarshal(content, &r) != nil || r.Stage == "" {
		return errInvalid
	}
	if !r.Stage.Valid() {
		return errNewer
	}
	return nil
}

func checkExternal(content []byte) error {
	if ExternalID(content) == "" {
		return errInvalid
	}
	return nil
}

// ExternalID returns the etcd cluster ID in the content of facts.ExternalFile, or "" if it has none. A line without its
// newline does not count, because the ID may be truncated.
func ExternalID(content []byte) string {
	for line := range strings.Lines(string(content)) {
		if id, ok := strings.CutPrefix(line, facts.ExternalCluster); ok && strings.HasSuffix(id, "\n") {
			return strings.TrimSpace(id)
		}
	}
	return ""
}
