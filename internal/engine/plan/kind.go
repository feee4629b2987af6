package plan

import (
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// Kind is the coarse class of a finding that JSON output had before reasons. Code decides by reason instead.
type Kind string

// releasedKinds lists the reasons of each kind. A new reason needs no kind.
var releasedKinds = map[Kind][]condition.Reason{
	"clock":      {condition.ClockSkew},
	"clock-sync": {condition.NoTimeSync},
	"swap":       {condition.SwapOn},
	"kernel": {condition.NotSupported, condition.ModuleMissing, condition.KernelDrifted,
		condition.BridgeBypassed},
	"ports":           {condition.PortInUse},
	"no-image":        {condition.ImageMissing},
	"no-name-servers": {condition.NoNameServers},
	"full":            {condition.DatabaseFull},
	"stale-data":      {condition.StaleEtcdData},
	"certificate":     {condition.CertificateExpired},
	"rotation":        {condition.RotationWaiting},
	"manifest":        {condition.DuplicateManifest},
	"mount":           {condition.DiskNotMounted, condition.StoreNotMounted},
	"pod-route":       {condition.NoPodRoute, condition.FlannelRoutesMissing},
	"pod-firewall":    {condition.PacketsLost, condition.PacketsRejected},
	"services":        {condition.ServicesUnreachable},
	"bundle":          {condition.NoBundle},
	"cluster-dns":     {condition.ClusterDNSDown},
	"leader-lease":    {condition.NoLeader, condition.ElectionBlocked},
	"admission": {condition.PodCreationFailed, condition.Denied, condition.WebhookFailed, condition.PolicyBroken,
		condition.DependencyMissing},
	"scheduling":    {condition.NotProcessed, condition.NoSchedulableNode},
	"pod-sandbox":   {condition.PodStartFailed},
	"pod-image":     {condition.NodeLacksImage},
	"pod-address":   {condition.DuplicatePodAddress},
	"webhook":       {condition.WebhookUnavailable},
	"api-service":   {condition.APIServiceDown},
	"terminating":   {condition.NamespaceStuck},
	"not-checked":   {condition.NotChecked},
	"overlap":       {condition.NetworkOverlap},
	"override":      {condition.KernelOverridden},
	"forwarding":    {condition.ForwardingOff},
	"corrupt-store": {condition.CorruptStore},
	"corrupt-image": {condition.CorruptImage},
	"kubelet-state": {condition.CorruptKubeletState},
	"address-lease": {condition.LeasesLeaked, condition.LeasesLost},
}

// KindOf returns the kind of the findings with a reason, or "" if they have none.
func KindOf(reason condition.Reason) Kind {
	for kind, reasons := range releasedKinds {
		if slices.Contains(reasons, reason) {
			return kind
		}
	}
	return ""
}
