package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

// ownAPISettleTime is how long the API of an add-on may stay unavailable after its endpoints changed. API servers check
// it every 30 s, and the add-on's own finding covers its Pods.
const ownAPISettleTime = 2 * time.Minute

// isOwnAPI reports whether an add-on serves an aggregated API.
func (c *checker) isOwnAPI(a kubehealth.APIService) bool {
	return slices.ContainsFunc(c.ownWorkloads(), func(w kube.Ref) bool {
		return w.Namespace == a.Service.Namespace && w.Name == a.Service.Name
	})
}

func (c *checker) apiServiceRemedy(a kubehealth.APIService) string {
	if c.isOwnAPI(a) {
		return "Check that the Pods of " + a.Service.Name + " are ready and that the control planes can reach them; " +
			"\"kubewright plan\" shows whether its objects were changed"
	}
	return fmt.Sprintf("Repair the server behind Service %s, or if it was uninstalled, run \"kubectl delete "+
		"apiservice %s\"", a.Service, a.Name)
}

func (c *checker) addAPIServiceFindings() {
	list := slices.DeleteFunc(slices.Clone(c.apiServices), func(a kubehealth.APIService) bool {
		return c.isOwnAPI(a) && (a.UnchangedFor < ownAPISettleTime || len(c.readyNodes) == 0)
	})
	addEach(c, condition.APIServiceDown, "APIServices are not available", list, func(a kubehealth.APIService) {
		c.warnWith("", condition.Newf(condition.APIServiceDown, a.Name,
			"APIService %s is not available, so no namespace can be deleted: %s", a.Name, a.Why),
			c.apiServiceRemedy(a))
	})
}

func (c *checker) addNamespaceFindings() {
	addEach(c, condition.NamespaceStuck, "namespaces are stuck in Terminating", c.namespaces,
		func(n kubehealth.StuckNamespace) {
			message := fmt.Sprintf("namespace %s has been stuck in Terminating for %s", n.Name, ageText(n.Age))
			if len(n.Conditions) > 0 {
				message += ": " + strings.Join(n.Conditions, "; ")
			}
			c.warnWith("", condition.New(condition.NamespaceStuck, n.Name, message), c.namespaceRemedy(n))
		})
}

// namespaceRemedy returns the remedy for a namespace that is stuck in Terminating. It prefers an APIService or a
// webhook that the namespace's conditions name.
func (c *checker) namespaceRemedy(n kubehealth.StuckNamespace) string {
	conditions := strings.Join(n.Conditions, "; ")
	for _, a := range c.apiServices {
		version, group, _ := strings.Cut(a.Name, ".") // such as v1beta1.metrics.k8s.io
		if n.DiscoveryFails && strings.Contains(conditions, group+"/"+version) {
			return c.apiServiceRemedy(a)
		}
	}

	switch hooks := c.webhooksNamedIn(conditions); {
	case len(hooks) > 0:
		return webhookRemedy(hooks)
	case n.DiscoveryFails:
		return "Check that \"kubectl get apiservices\" shows all APIs as available; the deletion resumes within a " +
			"minute after that"
	case len(n.Conditions) == 0:
		return "The controller manager deletes namespaces; " + c.leaderLog(controllerManager) + " shows its errors"
	}
	return "Repair the controller that owns the remaining objects or finalizers. If it was uninstalled, remove " +
		"metadata.finalizers from those objects with \"kubectl edit\", which skips their cleanup"
}
