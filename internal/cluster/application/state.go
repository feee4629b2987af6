package application

// State describes a manifest or chart in the cluster, for "kubewright status". The result of each report in
// Component.Applications is a []State. Entries of the cluster file that no report lists count as NotApplied.
type State struct {
	Name  string `json:"name"`
	Phase Phase  `json:"phase"`
	// Why gives Kubernetes' or Helm's reason if the phase is NotReady or Failed. It contains no secrets.
	Why string `json:"why,omitempty"`
}

// Phase classifies the state of a manifest or chart.
type Phase string

// The phases.
const (
	Ready      Phase = "ready"       // it is applied, and its workloads are rolled out
	NotReady   Phase = "not-ready"   // it is applied, but a workload is missing or not rolled out
	Failed     Phase = "failed"      // the last attempt to apply it failed or was interrupted
	NotApplied Phase = "not-applied" // the cluster has no record of it
	Unknown    Phase = "unknown"     // its state could not be queried
)
