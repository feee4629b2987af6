package controlplane

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
)

const (
	issuerFlag    = "service-account-issuer"
	audiencesFlag = "api-audiences"
	// clusterIssuer is the prefix of the default issuer. The cluster's DNS domain follows it.
	clusterIssuer = "https://kubernetes.default.svc."
)

// issuer returns the default issuer of service account tokens.
func issuer(c *cluster.Cluster) string { return clusterIssuer + c.Network.DNSDomain }

// issuers returns all issuers that API servers accept. The first one is used for new tokens.
func issuers(c *cluster.Cluster) []string {
	return staticpod.Values(issuerFlag, issuer(c), c.Cluster.APIServer.ExtraArgs[issuerFlag])
}

// issuersNow returns the issuers in the order that the API server on host must use in this run. API servers restart one
// at a time, and a token can be presented to any of them. Each API server therefore keeps issuing with its current
// issuer until every control plane node is reachable and accepts the first issuer in the cluster file. A new API server
// adopts the issuer of an existing one.
func issuersNow(c *cluster.Cluster, hosts map[string]facts.Host, host string) []string {
	wanted := issuers(c)
	controlPlanes := c.With(v1alpha1.ControlPlane)
	mayRejectNewIssuer := func(h v1alpha1.Host) bool {
		f, answered := hosts[h.Name]
		current := accepted(f)
		return !answered || (len(current) > 0 && !slices.Contains(current, wanted[0]))
	}
	if !slices.ContainsFunc(controlPlanes, mayRejectNewIssuer) {
		return wanted
	}

	// Move the current issuer to the front: that of host or, failing that, of another control plane node.
	names := append([]string{host}, cluster.Names(controlPlanes)...)
	for _, name := range names {
		if current := accepted(hosts[name]); len(current) > 0 && slices.Contains(wanted, current[0]) {
			others := slices.DeleteFunc(wanted, func(i string) bool { return i == current[0] })
			return append([]string{current[0]}, others...)
		}
	}
	return wanted
}

// accepted returns the issuers that the API server on a host currently accepts.
func accepted(f facts.Host) []string {
	if has := f.Kubernetes.Settings[facts.TokenIssuer]; has != "" {
		return strings.Split(has, ",")
	}
	return nil
}

// apiServerArgs returns the user's extra flags for the API server on host, with the issuers ordered by issuersNow.
func apiServerArgs(c *cluster.Cluster, hosts map[string]facts.Host, host string) map[string]string {
	args := maps.Clone(c.Cluster.APIServer.ExtraArgs)
	if _, given := args[issuerFlag]; given {
		args[issuerFlag] = strings.Join(issuersNow(c, hosts, host), ",")
	}
	return args
}

// guardIssuers returns a finding if the cluster file would invalidate existing service account tokens. As in Guard, one
// control plane node that matches the cluster file is enough, and the others are repaired.
func guardIssuers(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	wanted := issuers(c)
	var problems []plan.Finding
	for _, h := range c.With(v1alpha1.ControlPlane) {
		current := accepted(hosts[h.Name])
		if len(current) == 0 || !hosts[h.Name].Kubernetes.Formed {
			continue // the host has no API server of a bootstrapped cluster
		}
		problem := lostIssuer(c, wanted, current, h.Name)
		if problem == nil {
			return nil
		}
		if len(problems) == 0 { // report only the first host
			problems = append(problems, *problem)
		}
	}
	return problems
}

// lostIssuer returns a blocking finding if the API server on host cannot safely change from the current issuers to the
// wanted ones, and nil otherwise. The first current issuer is named in the tokens that Pods use, so it must stay in
// the list. The others may be removed, except for the default issuer, which contains the DNS domain.
func lostIssuer(c *cluster.Cluster, wanted, current []string, host string) *plan.Finding {
	for _, currentIssuer := range current {
		isDefaultIssuer := strings.HasPrefix(currentIssuer, clusterIssuer)
		if isDefaultIssuer && !slices.Contains(wanted, currentIssuer) {
			p := unchangeable("network.dnsDomain", currentIssuer, host, issuer(c),
				"all service account tokens and the DNS names that Pods look up contain it")
			return &p
		}
	}

	if slices.Contains(wanted, current[0]) {
		return nil
	}
	return &plan.Finding{Severity: plan.Error,
		Message: fmt.Sprintf("all Pods would lose API access at once: service account tokens are issued by %s (on "+
			"%s), and the cluster file no longer accepts that issuer", current[0], host),
		Remedy: fmt.Sprintf("Keep it as the last issuer: apiServer: {extraArgs: {%s: %q}}. You can remove it a day "+
			"later, when Pods have new tokens", issuerFlag, strings.Join(append(wanted, current[0]), ","))}
}
