package kinds

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/addon"
	"github.com/kubewright/kubewright/internal/resource/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/container/docker"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/drain"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/firewall"
	"github.com/kubewright/kubewright/internal/resource/helm"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/keyrotation"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
	"github.com/kubewright/kubewright/internal/resource/mount"
	"github.com/kubewright/kubewright/internal/resource/objectset"
	"github.com/kubewright/kubewright/internal/resource/ospackage"
	"github.com/kubewright/kubewright/internal/resource/ownpods"
	"github.com/kubewright/kubewright/internal/resource/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/reboot"
	"github.com/kubewright/kubewright/internal/resource/records"
	"github.com/kubewright/kubewright/internal/resource/staticpod"
	"github.com/kubewright/kubewright/internal/resource/systemd"
	"github.com/kubewright/kubewright/internal/resource/takeover"
	"github.com/kubewright/kubewright/internal/resource/workload"
)

var resourceKinds, resourceTraits = register(
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoFirst},
		[]resource.Resource{
			container.Pods{}, podnetwork.Leftovers{},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoInReverse},
		[]resource.Resource{
			files.File{}, files.Directory{}, files.Link{}, files.Block{}, files.Program{},
			systemd.Unit{},
			kernel.Sysctl{}, kernel.SysctlFile{}, kernel.Module{}, kernel.Swap{}, kernel.FstabSwap{},
			kernel.Hostname{}, kernel.SELinux{}, firewall.Ports{}, firewall.Forwarding{},
			firewall.FirewalldPolicy{},
			ospackage.Packages{}, crio.Images{},
			podnetwork.Calico{}, podnetwork.PodRangeFile{}, podnetwork.PolicyRules{},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoInReverse,
			Passive: true},
		[]resource.Resource{
			files.Identity{}, files.OwnProgram{},
			containerd.Images{}, containerd.LoginCopies{},
			docker.Images{},
			collected.Images{},
			credential.CA{}, credential.Certificate{}, credential.Kubeconfig{}, credential.SharedFile{},
			credential.KubeletIdentity{}, credential.KubeletBootstrap{}, credential.KeyRecord{},
			etcdmember.BackupFetched{}, etcdmember.BackupRecipients{},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoNever,
			Passive: true},
		[]resource.Resource{credential.KubeletCertificate{}, records.Repair{}, collected.Archived{}},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoLast,
			Passive: true},
		[]resource.Resource{
			files.HostImage{}, // stopping units and removing rules needs its binaries
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoLast},
		[]resource.Resource{
			kernel.SELinuxLabels{}, // Kubewright's labelling rules must be removed first
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoNever},
		[]resource.Resource{
			files.SetAside{}, files.EventMarker{}, files.Required{},
			systemd.UnitStopped{}, systemd.Reloaded{}, systemd.Restarted{}, systemd.KubeletReconnected{},
			mount.Required{},
			kernel.LoopbackAddress{}, firewall.NftablesTables{}, kernel.ProxyARP{}, kernel.NetworkManagerReloaded{},
			staticpod.Restart{}, container.HostsCopies{}, staticpod.Started{}, staticpod.ManifestCopies{},
			podnetwork.PodRules{}, container.HostPorts{}, container.Relisted{}, staticpod.HungPodRestarted{},
			podnetwork.CalicoAddresses{}, container.ImagesCopied{}, container.RuntimeRestarted{},
			staticpod.BackOffEnded{},
			checkpoint.Readable{},
			credential.KubeletJoined{},
			kubenode.Registered{}, podnetwork.FlannelSubnet{}, podnetwork.PodAddresses{}, podnetwork.AddressLeases{},
			podnetwork.FlannelAddress{}, podnetwork.FlannelRoutes{}, kernel.LinkMTU{},
			keyrotation.PodTokens{},
			etcdmember.Follower{}, etcdmember.Restored{}, etcdmember.BackupBefore{}, etcdmember.Defragmented{},
			etcdmember.BackupTaken{},
			reboot.Request{}, reboot.Reboot{},
			takeover.Record{}, takeover.Archive{}, takeover.SavedObjects{}, takeover.PackagesHeld{},
			takeover.TimersStopped{}, takeover.Owned{}, takeover.Closed{}, takeover.ContainerdTrial{},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskRestart, UndoOrder: resource.UndoNever},
		[]resource.Resource{
			staticpod.Inputs{}, container.ResolverCopies{}, container.CurrentImages{},
			systemd.Inputs{}, systemd.KubeletCgroups{}, ownpods.Responsive{}, ownpods.Tokens{},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskDestructive, UndoOrder: resource.UndoNever},
		[]resource.Resource{
			staticpod.Stopped{}, container.RootMoved{}, container.RuntimeSwitch{},
			checkpoint.Valid{},
			containerd.StoreRebuilt{},
			credential.NoCAKey{},
			etcdmember.Retired{}, etcdmember.StaleData{},
			reboot.Command{},
			container.Replaced{},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeCluster, Risk: resource.RiskReversible, UndoOrder: resource.UndoNever},
		[]resource.Resource{
			kubeapi.Object{}, kubeapi.BootstrapToken{},
			objectset.Entry{}, objectset.Recorded{},
			addon.Claim{}, addon.Class{}, addon.Definition{}, addon.RandomSecret{}, addon.ServiceAddresses{},
			workload.RolloutUnseen{}, workload.RolloutNotStalled{}, workload.RolloutRetried{},
			kubenode.Node{}, drain.Cordon{}, drain.Drain{}, drain.BackInService{},
			keyrotation.Rewritten{}, keyrotation.AggregationCAs{}, keyrotation.TokenSecrets{},
			etcdmember.Member{}, etcdmember.Vote{}, etcdmember.NoSpaceAlarmCleared{},
			takeover.Fields{}, takeover.MarkerDeleted{},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeCluster, Risk: resource.RiskPrune, UndoOrder: resource.UndoNever},
		[]resource.Resource{
			objectset.Pruned{}, objectset.RemovedAddons{}, objectset.Leftovers{},
			helm.Release{}, helm.Removed{},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeCluster, Risk: resource.RiskDestructive, UndoOrder: resource.UndoNever},
		[]resource.Resource{
			drain.NodeAbsent{},
			etcdmember.Absent{},
		},
	},
)

// group lists kinds of resources that have the same traits.
type group struct {
	traits  resource.Traits
	members []resource.Resource
}

// register returns the type and the traits of each kind. It panics if a trait is not stated.
func register(groups ...group) (kinds[resource.Resource], map[string]resource.Traits) {
	var all []resource.Resource
	traits := map[string]resource.Traits{}
	for _, g := range groups {
		for _, r := range g.members {
			if !g.traits.Valid() {
				panic(fmt.Sprintf("%T is registered with incomplete traits: %+v", r, g.traits))
			}
			all = append(all, r)
			traits[r.ID().Kind] = g.traits
		}
	}
	return kindsOf(all...), traits
}

// TraitsOf returns the traits of a resource. They are zero for an unregistered kind, which no agent can apply.
func TraitsOf(id resource.ID) resource.Traits { return resourceTraits[id.Kind] }
