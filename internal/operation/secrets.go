package operation

import (
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource"
)

// Secrets returns the values that no output may contain: the passwords that were read, and the values of flags whose
// names suggest a secret. A component that rejects such a flag quotes the value without its name.
func Secrets(c *cluster.Cluster) []string {
	spec := c.Cluster
	allFlags := []map[string]string{spec.Etcd.ExtraArgs, spec.APIServer.ExtraArgs, spec.ControllerManager.ExtraArgs,
		spec.Scheduler.ExtraArgs, spec.Kubelet.ExtraArgs, spec.Addons.Ingress.ExtraArgs}
	for _, pool := range spec.Pools {
		allFlags = append(allFlags, pool.Kubelet.ExtraArgs)
	}

	secrets := c.Passwords()
	for _, flags := range allFlags {
		for name, value := range flags {
			if isSecretFlag(name, value) {
				secrets = append(secrets, value)
			}
		}
	}
	return secrets
}

// isSecretFlag reports whether plans hide the whole value of a flag. A path is not secret, and errors must name it.
func isSecretFlag(name, value string) bool {
	isPath := strings.HasPrefix(value, "/") && resource.Mask(value) == value // Base64 may start with a slash, too
	flag := "--" + name + "="
	return !isPath && resource.Mask(flag+value) == flag+resource.Hidden
}
