package kinds

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/container/docker"
	"github.com/kubewright/kubewright/internal/resource/container/ownpods"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/mount"
	"github.com/kubewright/kubewright/internal/resource/host/ospackage"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/host/reboot"
	"github.com/kubewright/kubewright/internal/resource/host/records"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
	"github.com/kubewright/kubewright/internal/resource/kube/addon"
	"github.com/kubewright/kubewright/internal/resource/kube/bgp"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/kube/keyrotation"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

var resourceKinds, resourceTraits = register(
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoFirst},
		[]kind[resource.Resource]{
			{container.Pods{}, "Pods of the kubelet"},
			{podnetwork.Leftovers{}, "Pod network interfaces and rules"},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoInReverse},
		[]kind[resource.Resource]{
			{files.File{}, "file NAME"},
			{files.Directory{}, "directory NAME"},
			{files.Link{}, "link NAME"},
			{files.Block{}, "managed block NAME"},
			{files.Program{}, "program NAME"},
			{systemd.Unit{}, "unit NAME"},
			{kernel.Sysctl{}, "sysctl NAME"},
			{kernel.SysctlFile{}, "file NAME"},
			{kernel.Module{}, "module NAME"},
			{kernel.Swap{}, "swap"},
			{kernel.FstabSwap{}, "swap in /etc/fstab"},
			{kernel.Hostname{}, "hostname"},
			{kernel.SELinux{}, "SELinux mode"},
			{firewall.Ports{}, "firewall NAME"},
			{firewall.Forwarding{}, "forwarding for NAME"},
			{firewall.FirewalldPolicy{}, "firewalld policy NAME"},
			{ospackage.Packages{}, "NAME packages"},
			{crio.Images{}, "images in CRI-O"},
			{podnetwork.Calico{}, "Calico record NAME"},
			{podnetwork.PodRangeFile{}, "file NAME"},
			{podnetwork.PolicyRules{}, "rules of NetworkPolicies"},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoInReverse,
			Passive: true},
		[]kind[resource.Resource]{
			{files.Identity{}, "cluster membership record"},
			{files.OwnProgram{}, "Kubewright binary NAME"},
			{containerd.Images{}, "images in NAME"},
			{containerd.LoginCopies{}, "registry passwords in NAME"},
			{docker.Images{}, "images in Docker"},
			{collected.Images{}, "application images"},
			{credential.CA{}, "CA NAME"},
			{credential.Certificate{}, "certificate NAME"},
			{credential.Kubeconfig{}, "kubeconfig NAME"},
			{credential.SharedFile{}, "file NAME"},
			{credential.KubeletIdentity{}, "kubelet's first client certificate"},
			{credential.KubeletBootstrap{}, "kubelet's bootstrap kubeconfig"},
			{credential.KeyRecord{}, "key rotation record NAME"},
			{etcdmember.BackupFetched{}, "fetched backup NAME"},
			{etcdmember.BackupRecipients{}, "keys that can decrypt backups, in NAME"},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoNever,
			Passive: true},
		[]kind[resource.Resource]{
			{credential.KubeletCertificate{}, "kubelet's NAME certificate"},
			{records.Repair{}, "damaged record NAME"},
			{collected.Archived{}, "images of the archive"},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoLast,
			Passive: true},
		[]kind[resource.Resource]{
			{files.HostImage{}, "unpacked image NAME"}, // stopping units and removing rules needs its binaries
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoLast},
		[]kind[resource.Resource]{
			{kernel.SELinuxLabels{}, "SELinux labels"}, // Kubewright's labelling rules must be removed first
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskReversible, UndoOrder: resource.UndoNever},
		[]kind[resource.Resource]{
			{files.SetAside{}, "old data NAME"},
			{files.EventMarker{}, "record of NAME"},
			{files.Required{}, "required file NAME"},
			{systemd.UnitStopped{}, "unit NAME"},
			{systemd.Reloaded{}, "systemd NAME"},
			{systemd.Restarted{}, "unit NAME"},
			{systemd.KubeletReconnected{}, "kubelet's API connection"},
			{mount.Required{}, "mount NAME"},
			{kernel.LoopbackAddress{}, "loopback address NAME"},
			{firewall.NftablesTables{}, "nftables rules of NAME"},
			{kernel.ProxyARP{}, "proxy ARP on NAME"},
			{kernel.NetworkManagerReloaded{}, "NetworkManager configuration"},
			{staticpod.Restart{}, "static Pod NAME"},
			{container.HostsCopies{}, "NAME in the /etc/hosts of Pods"},
			{staticpod.Started{}, "static Pod NAME"},
			{staticpod.ManifestCopies{}, "copies of NAME"},
			{podnetwork.PodRules{}, "nftables rules of NAME"},
			{container.HostPorts{}, "hostPort rules of Pods"},
			{container.Relisted{}, "control plane caches"},
			{staticpod.HungPodRestarted{}, "static Pod NAME"},
			{podnetwork.CalicoAddresses{}, "Calico addresses of Pods"},
			{container.ImagesCopied{}, "images copied from Docker"},
			{container.RuntimeRestarted{}, "container runtime services"},
			{staticpod.BackOffEnded{}, "static Pod NAME"},
			{staticpod.CaughtUp{}, "NAME"},
			{checkpoint.Readable{}, "kubelet state files"},
			{credential.KubeletJoined{}, "kubelet's TLS bootstrap"},
			{kubenode.Registered{}, "registration of node NAME"},
			{podnetwork.FlannelSubnet{}, "flannel subnet of NAME"},
			{podnetwork.PodAddresses{}, "Pod addresses on NAME"},
			{podnetwork.AddressLeases{}, "Pod address leases of NAME"},
			{podnetwork.FlannelAddress{}, "flannel address of NAME"},
			{podnetwork.FlannelRoutes{}, "flannel's direct routes"},
			{podnetwork.WireGuardKey{}, "WireGuard key NAME"},
			{podnetwork.Guard{}, "blackhole route for unencrypted Pod traffic"},
			{podnetwork.Cutover{}, "unencrypted routes to other nodes"},
			{podnetwork.PreviousBackend{}, "flannel's previous backend"},
			{kernel.LinkMTU{}, "interface NAME"},
			{keyrotation.PodTokens{}, "service account tokens of Pods"},
			{etcdmember.Follower{}, "leadership of etcd NAME"},
			{etcdmember.Restored{}, "restored etcd data NAME"},
			{etcdmember.BackupBefore{}, "backup before NAME"},
			{etcdmember.Defragmented{}, "database of etcd NAME"},
			{etcdmember.BackupTaken{}, "backup of NAME"},
			{reboot.Request{}, "reboot record NAME"},
			{reboot.Reboot{}, "reboot"},
			{takeover.Record{}, "adoption record"},
			{takeover.Archive{}, "archive NAME"},
			{takeover.SavedObjects{}, "saved objects NAME"},
			{takeover.PackagesHeld{}, "hold on the former packages"},
			{takeover.TimersStopped{}, "kubeadm's renewal timers"},
			{takeover.Owned{}, "ownership of kubeadm's files"},
			{takeover.Closed{}, "end of the adoption"},
			{takeover.ContainerdTrial{}, "configuration test of NAME"},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskRestart, UndoOrder: resource.UndoNever},
		[]kind[resource.Resource]{
			{staticpod.Inputs{}, "static Pod NAME"},
			{container.ResolverCopies{}, "name servers of NAME"},
			{container.CurrentImages{}, "containers of NAME"},
			{systemd.Inputs{}, "unit NAME"},
			{systemd.KubeletCgroups{}, "cgroup driver of NAME"},
			{ownpods.Responsive{}, "add-on Pod"},
			{ownpods.Tokens{}, "add-on Pod"},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeHost, Risk: resource.RiskDestructive, UndoOrder: resource.UndoNever},
		[]kind[resource.Resource]{
			{staticpod.Stopped{}, "static Pods NAME"},
			{container.RootMoved{}, "data directory of NAME"},
			{container.RuntimeSwitch{}, "kubelet's container runtime"},
			{checkpoint.Valid{}, "kubelet checkpoints"},
			{containerd.StoreRebuilt{}, "store of NAME"},
			{credential.NoCAKey{}, "key of CA NAME"},
			{etcdmember.Retired{}, "former member's data NAME"},
			{etcdmember.StaleData{}, "stale etcd data NAME"},
			{reboot.Command{}, "command NAME"},
			{container.Replaced{}, "running version of NAME"},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeCluster, Risk: resource.RiskReversible, UndoOrder: resource.UndoNever},
		[]kind[resource.Resource]{
			{kubeapi.Object{}, "NAME"},
			{kubeapi.BootstrapToken{}, "bootstrap token for NAME"},
			{objectset.Entry{}, "manifest NAME"},
			{objectset.Recorded{}, "record of API objects (NAME)"},
			{addon.Claim{}, "add-on NAME"},
			{addon.Class{}, "NAME"},
			{addon.Definition{}, "NAME"},
			{addon.RandomSecret{}, "NAME"},
			{addon.ServiceAddresses{}, "addresses of Service NAME"},
			{bgp.RoutersUnused{}, "BGP routers"},
			{workload.RolloutUnseen{}, "status of NAME"},
			{workload.RolloutNotStalled{}, "rollout of NAME"},
			{workload.RolloutRetried{}, "rollout of NAME"},
			{kubenode.Node{}, "node NAME"},
			{drain.Cordon{}, "cordon NAME"},
			{drain.Drain{}, "drain NAME"},
			{drain.BackInService{}, "uncordon NAME"},
			{keyrotation.Rewritten{}, "encryption of stored objects"},
			{keyrotation.AggregationCAs{}, "API aggregation CAs NAME"},
			{keyrotation.TokenSecrets{}, "service account token Secrets"},
			{etcdmember.Member{}, "etcd member NAME"},
			{etcdmember.Vote{}, "promotion of etcd member NAME"},
			{etcdmember.NoSpaceAlarmCleared{}, "etcd alarm NAME"},
			{takeover.Fields{}, "fields managed by NAME"},
			{takeover.MarkerDeleted{}, "backup marker Secret NAME"},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeCluster, Risk: resource.RiskPrune, UndoOrder: resource.UndoNever},
		[]kind[resource.Resource]{
			{objectset.Pruned{}, "owned API objects (NAME)"},
			{objectset.RemovedAddons{}, "add-ons NAME"},
			{objectset.Leftovers{}, "obsolete objects (NAME)"},
			{helm.Release{}, "release NAME"},
			{helm.Removed{}, "removed Helm releases"},
		},
	},
	group{
		resource.Traits{Scope: resource.ScopeCluster, Risk: resource.RiskDestructive, UndoOrder: resource.UndoNever},
		[]kind[resource.Resource]{
			{drain.NodeAbsent{}, "deletion of node NAME"},
			{etcdmember.Absent{}, "removal of etcd member NAME"},
		},
	},
)

// group lists kinds of resources that have the same traits.
type group struct {
	traits  resource.Traits
	members []kind[resource.Resource]
}

// register returns the kinds of all groups, and the traits of each. It panics if a trait is not stated.
func register(groups ...group) (kinds[resource.Resource], map[string]resource.Traits) {
	var all []kind[resource.Resource]
	traits := map[string]resource.Traits{}
	for _, g := range groups {
		for _, k := range g.members {
			if !g.traits.Valid() {
				panic(fmt.Sprintf("%T is registered with incomplete traits: %+v", k.sample, g.traits))
			}
			all = append(all, k)
			traits[k.sample.ID().Kind] = g.traits
		}
	}
	return kindsOf(all), traits
}

// TraitsOf returns the traits of a resource. They are zero for an unregistered kind, which no agent can apply.
func TraitsOf(id resource.ID) resource.Traits { return resourceTraits[id.Kind] }

// Decode returns the resource that resource.Encode serialized.
func Decode(e resource.Encoded) (resource.Resource, error) { return resourceKinds.decode(e) }
