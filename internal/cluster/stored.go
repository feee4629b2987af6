package cluster

import "github.com/kubewright/kubewright/api/v1alpha1"

// Stored holds the settings of earlier applies that count whatever the current cluster file says.
type Stored struct {
	// Inherited is the cluster file under which objects and releases may have been created without ownership records:
	// the file that an earlier release stored, or that of a restored backup. It is nil for a new cluster, and once an
	// apply has succeeded, including its manifests and charts.
	Inherited *v1alpha1.Cluster
	// DeletionProtection is the value in the last applied cluster file that had this field.
	DeletionProtection bool
}
