package extraargs

import "slices"

// Controller is a controller of the controller manager that clusters rely on.
type Controller struct {
	// Name and legacyName are from cmd/kube-controller-manager/names. The flag accepts both.
	Name, legacyName string
	// Without describes a cluster in which the controller is off.
	Without string
	// essential is true if Kubewright's own add-ons need the controller.
	essential bool
}

var controllers = []Controller{
	{"bootstrap-signer-controller", "bootstrapsigner",
		`"kubeadm join" fails, because kube-public/cluster-info is not signed`, false},
	{"token-cleaner-controller", "tokencleaner", "expired bootstrap tokens are not deleted", false},
	{"endpointslice-controller", "endpointslice", "Services do not reach new Pods", true},
	{"deployment-controller", "deployment", "Deployments are not rolled out", true},
	{"replicaset-controller", "replicaset", "Deployments get no new Pods", true},
	{"daemonset-controller", "daemonset", "DaemonSets get no new Pods", true},
}

func controllersOff() map[string]string {
	off := map[string]string{}
	for _, c := range controllers {
		off["-"+c.Name] = c.Without
		off["-"+c.legacyName] = c.Without
	}
	return off
}

// EssentialControllersOff returns the essential controllers that a value of the flag "controllers" turns off.
func EssentialControllersOff(value string) (off []Controller) {
	entries := Entries(value)
	for _, c := range controllers {
		if c.essential && (slices.Contains(entries, "-"+c.Name) || slices.Contains(entries, "-"+c.legacyName)) {
			off = append(off, c)
		}
	}
	return off
}
