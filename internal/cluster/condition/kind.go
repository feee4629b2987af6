package condition

import "slices"

// Kind is the coarse class of a finding that JSON output had before reasons. Code decides by reason instead.
type Kind string

// releasedKinds lists the reasons of each kind. A new reason needs no kind.
var releasedKinds = map[Kind][]Reason{
	"clock":      {ClockSkew},
	"clock-sync": {NoTimeSync},
	"swap":       {SwapOn},
	"kernel": {NotSupported, ModuleMissing, KernelDrifted,
		BridgeBypassed},
	"ports":           {PortInUse},
	"no-image":        {ImageMissing},
	"no-name-servers": {NoNameServers},
	"full":            {DatabaseFull},
	"stale-data":      {StaleEtcdData},
	"certificate":     {CertificateExpired},
	"rotation":        {RotationWaiting},
	"manifest":        {DuplicateManifest},
	"mount":           {DiskNotMounted, StoreNotMounted},
	"pod-route":       {NoPodRoute, FlannelRoutesMissing},
	"pod-firewall":    {PacketsLost, PacketsRejected},
	"services":        {ServicesUnreachable},
	"bundle":          {NoBundle},
	"cluster-dns":     {ClusterDNSDown},
	"leader-lease":    {NoLeader, ElectionBlocked},
	"admission": {PodCreationFailed, Denied, WebhookFailed, PolicyBroken,
		DependencyMissing},
	"scheduling":    {NotProcessed, NoSchedulableNode},
	"pod-sandbox":   {PodStartFailed},
	"pod-image":     {NodeLacksImage},
	"pod-address":   {DuplicatePodAddress},
	"webhook":       {WebhookUnavailable},
	"api-service":   {APIServiceDown},
	"terminating":   {NamespaceStuck},
	"not-checked":   {NotChecked},
	"overlap":       {NetworkOverlap},
	"override":      {KernelOverridden},
	"forwarding":    {ForwardingOff},
	"corrupt-store": {CorruptStore},
	"corrupt-image": {CorruptImage},
	"kubelet-state": {CorruptKubeletState},
	"address-lease": {LeasesLeaked, LeasesLost},
}

// KindOf returns the kind of the findings with a reason, or "" if they have none.
func KindOf(reason Reason) Kind {
	for kind, reasons := range releasedKinds {
		if slices.Contains(reasons, reason) {
			return kind
		}
	}
	return ""
}
