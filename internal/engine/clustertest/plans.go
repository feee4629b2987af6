package clustertest

import "github.com/kubewright/kubewright/internal/engine/plan"

// Blocking returns the blocking findings as strings.
func Blocking(problems []plan.Finding) (list []string) {
	for _, p := range problems {
		if p.Blocks() {
			list = append(list, p.String())
		}
	}
	return list
}

// HostsOf returns the hosts that have a step with the given name.
func HostsOf(steps []plan.Step, name string) (hosts []string) {
	for _, s := range steps {
		if s.Name == name {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}
