package controlplane

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// defaultSigningDuration is the default of the controller manager's --cluster-signing-duration flag.
const defaultSigningDuration = 365 * 24 * time.Hour

// controllerManagerPod returns the controller manager's static Pod, modeled on kubeadm 1.37 (GetStaticPodSpecs).
func controllerManagerPod(c *cluster.Cluster, h v1alpha1.Host, f facts.Host, image string) corev1.Pod {
	extra := c.ControllerManager.ExtraArgs
	endpoint := probeEndpoint(extra)
	return staticpod.Pod(corev1.Container{
		Name: controllerManager, Image: image,
		Command:       staticpod.Command(controllerManager, controllerManagerFlags(c), extra),
		Resources:     staticpod.Requests(map[corev1.ResourceName]string{corev1.ResourceCPU: "200m"}),
		LivenessProbe: endpoint.Liveness("/healthz"),
		StartupProbe:  endpoint.Startup("/healthz"),
		Ports:         staticpod.Port(controllerManagerPort),
	}, component.OptionsOf(c, controllerManager).Mounts(c, h,
		append(trustedCAs(f), pkiMount, kubeconfig(controllerManagerConf))...), nil)
}

// controllerManagerPort is the controller manager's port for health checks.
const controllerManagerPort = 10257

// probeEndpoint returns the endpoint for a component's health checks: loopback, unless the user sets --bind-address
// (GetControllerManagerProbeAddress in kubeadm).
func probeEndpoint(extra map[string]string) staticpod.Endpoint {
	return staticpod.Endpoint{Scheme: corev1.URISchemeHTTPS,
		Host: staticpod.Local(cmp.Or(extra["bind-address"], loopback))}
}

const loopback = "127.0.0.1"

// controllers enables the default controllers and the two that bootstrap tokens need.
const controllers = "*,bootstrapsigner,tokencleaner"

// healthProbe returns a probe that checks a component's /healthz at the address that the kubelet probes.
func healthProbe(program string, extra map[string]string, port int) resource.Probe {
	host := cmp.Or(probeEndpoint(extra).Host, loopback)
	url := "https://" + net.JoinHostPort(host, strconv.Itoa(port)) + "/healthz"
	return systemd.HTTPAnswers{Name: program, URL: url, SelfSigned: true,
		Recovery: systemd.Recovery{Restart: staticpod.RestartHung(program, url), Advice: component.UnhealthyPodAdvice}}
}

// controllerManagerFlags returns kubeadm's flags (getControllerManagerCommand) plus the node CIDR and certificate
// settings from the cluster file.
func controllerManagerFlags(c *cluster.Cluster) map[string]string {
	const pki = credential.PKIDir
	const conf = kubernetesDir + "/" + controllerManagerConf
	flags := map[string]string{
		"bind-address":                     loopback,
		"leader-elect":                     "true",
		"kubeconfig":                       conf,
		"authentication-kubeconfig":        conf,
		"authorization-kubeconfig":         conf,
		"client-ca-file":                   pki + "/ca.crt",
		"requestheader-client-ca-file":     pki + "/front-proxy-ca.crt",
		"root-ca-file":                     pki + "/ca.crt",
		"service-account-private-key-file": pki + "/sa.key",
		"cluster-signing-cert-file":        pki + "/ca.crt",
		"cluster-signing-key-file":         pki + "/ca.key",
		"use-service-account-credentials":  "true",
		"controllers":                      controllers,
		"allocate-node-cidrs":              "true",
		"cluster-cidr":                     strings.Join(c.Network.PodRanges, ","),
		"service-cluster-ip-range":         strings.Join(c.Network.ServiceRanges, ","),
		"cluster-name":                     c.Name,
	}
	maps.Copy(flags, ownControllerManagerFlags(c))
	return flags
}

// ownControllerManagerFlags returns the controller manager flags that Kubewright sets and kubeadm does not.
func ownControllerManagerFlags(c *cluster.Cluster) map[string]string {
	flags := map[string]string{
		// A new leader requests a ServiceAccount and a token for each of about forty controllers before it starts any
		// of them. With the default limits (20 QPS, burst 30) this takes about 50% longer (measured: 7.5 s instead of
		// 5.1 s). Higher limits are safe, because API Priority and Fairness protects the API servers.
		"kube-api-qps": "100", "kube-api-burst": "200",
	}

	maps.Copy(flags, hardened())
	maps.Copy(flags, metricsFlags(c))
	for name, mask := range nodeMasks(c) {
		flags[name] = strconv.Itoa(mask)
	}

	if v := c.CertificateValidity(); v != defaultSigningDuration { // applies to kubelet certificates
		flags["cluster-signing-duration"] = v.String()
	}
	if c.CloudProvider != "" {
		flags["cloud-provider"] = c.CloudProvider
	}
	return flags
}

// nodeMasks returns the node CIDR mask flags. A dual-stack cluster needs one flag per IP family, and a single-stack
// cluster needs the flag without a family suffix (setNodeCIDRMaskSizes in cmd/kube-controller-manager/app/core.go).
func nodeMasks(c *cluster.Cluster) map[string]int {
	masks := map[string]int{}
	for _, r := range c.Network.PodRanges {
		p, err := netip.ParsePrefix(r)
		if err != nil {
			continue // cannot happen: the cluster file was validated
		}

		family := "-ipv4"
		mask := c.Network.NodeMask
		if p.Addr().Is6() {
			family = "-ipv6"
			mask = c.Network.NodeMaskIPv6
		}
		if len(c.Network.PodRanges) == 1 {
			family = ""
		}
		masks["node-cidr-mask-size"+family] = mask
	}
	return masks
}
