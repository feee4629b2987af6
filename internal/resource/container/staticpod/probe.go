package staticpod

import (
	"cmp"
	"net"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// port is the name of the container port that probes use.
const port = "probe-port"

// Port returns the container port that probes use.
func Port(number int32) []corev1.ContainerPort {
	return []corev1.ContainerPort{{Name: port, ContainerPort: number, Protocol: corev1.ProtocolTCP}}
}

// Endpoint is the address of a container's health checks.
type Endpoint struct {
	Scheme corev1.URIScheme
	// Host is an IP address. If it is empty, the node's address is used.
	Host string
}

// Liveness returns a probe that restarts the container after it has been unhealthy for 80 s.
func (e Endpoint) Liveness(path string) *corev1.Probe { return e.probe(path, 10, 8, 10) }

// Readiness returns a probe that runs every second, so that readiness changes are detected quickly.
func (e Endpoint) Readiness(path string) *corev1.Probe { return e.probe(path, 0, 3, 1) }

// Startup returns a probe that allows four minutes for startup (ControlPlaneComponentHealthCheckTimeout in kubeadm).
func (e Endpoint) Startup(path string) *corev1.Probe { return e.probe(path, 10, 24, 10) }

// probe returns an HTTP probe with an initial delay and a period in seconds. Each request times out after 15 s.
func (e Endpoint) probe(path string, delay, failures, period int32) *corev1.Probe {
	return &corev1.Probe{
		ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Host: e.Host, Path: path,
			Port: intstr.FromString(port), Scheme: e.Scheme}},
		InitialDelaySeconds: delay, TimeoutSeconds: 15, FailureThreshold: failures, PeriodSeconds: period,
	}
}

// readinessURL returns the URL of a container's probe from Endpoint.Readiness. A probe has no host if the container
// listens on all addresses, which include localhost.
func readinessURL(c corev1.Container) (url string, hasProbe bool) {
	if c.ReadinessProbe == nil || c.ReadinessProbe.HTTPGet == nil || len(c.Ports) == 0 {
		return "", false
	}
	get := c.ReadinessProbe.HTTPGet
	address := net.JoinHostPort(cmp.Or(get.Host, "localhost"), strconv.Itoa(int(c.Ports[0].ContainerPort)))
	return strings.ToLower(string(get.Scheme)) + "://" + address + get.Path, true
}

// Local returns the probe host for a component that is bound to the given address. For a wildcard address it returns
// "", which means the node's address.
func Local(bound string) string {
	if bound == "0.0.0.0" || bound == "::" {
		return ""
	}
	return bound
}
