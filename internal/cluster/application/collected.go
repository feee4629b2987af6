package application

// Collected describes the images that "kubewright bundle collect" has put into the bundle store for a cluster.
type Collected struct {
	// Images lists the collected images that entries of the cluster file use, sorted by name.
	Images []Image
	// Outdated lists the entries that were added or changed after the images were collected.
	Outdated []string
	// Unverifiable lists the charts that may have changed after an earlier release collected their images.
	Unverifiable []string
	// Command is the command line that collects the images again.
	Command string
	// Err reports why the collection is unreadable. The other fields, except Command, are then empty.
	Err error
}

// Image is a collected image.
type Image struct {
	// Name is fully qualified, and has either a tag or a digest.
	Name string
	// Manifests holds the digest of the image's manifest by platform, such as "linux/amd64". It is empty if the image
	// is expected in the bundle.
	Manifests map[string]string
	// Users lists the entries that use the image.
	Users []string
	// ControlPlanes is true if the image may also run on control plane nodes that are not workers.
	ControlPlanes bool
}
