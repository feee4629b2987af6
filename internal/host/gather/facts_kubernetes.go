package gather

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"path"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/records"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// kubernetes returns the state of the Kubernetes components on the host.
func (g *gatherer) kubernetes() facts.Kubernetes {
	k := facts.Kubernetes{CAs: map[string]facts.CA{}, Shared: map[string]string{}, Manifests: map[string]string{},
		Settings: map[string]string{}}
	g.addCredentials(&k)
	g.addRecords(&k)
	g.addBackups(&k)
	flagsOf := g.addManifests(&k)
	if server := kubeconfigServer(g.content("/etc/kubernetes/admin.conf")); server != "" {
		k.Settings[facts.Endpoint] = server
	}

	g.addRuntime(&k)
	k.Etcd = g.etcd(facts.MainEtcd, flagsOf[facts.MainEtcd+".yaml"])
	k.Events = g.etcd(facts.EventsEtcd, flagsOf[facts.EventsEtcd+".yaml"])
	g.addKubelet(&k)

	var err error
	k.Checkpoints, err = checkpoint.Read(g.ctx, g.env)
	g.recordError(err)
	if k.Runtime != "" {
		g.addRuntimeHealth(&k)
	}

	g.adoption(&k)
	k.CollectedImages = collected.Recorded(g.env)
	k.API = g.localAPIReady(flagsOf[apiServerManifest], k.CAs[pki.Kubernetes])
	return k
}

const apiServerManifest = "kube-apiserver.yaml"

// addCredentials adds the CAs, the digests of the files that control plane nodes share, and the state of key rotation.
func (g *gatherer) addCredentials(k *facts.Kubernetes) {
	for _, name := range pki.CAs() {
		stem := credential.PKIDir + "/" + name
		if certificate := g.content(stem + ".crt"); certificate != nil {
			k.CAs[name] = facts.CA{Certificate: string(certificate), Key: g.exists(stem + ".key")}
		}
	}

	for _, file := range credential.SharedFiles() {
		content, err := SharedContent(g.env.Files, file)
		switch {
		case err == nil:
			k.Shared[file] = resource.DigestOf(content)
			if file == credential.EncryptionConfig {
				addEncryption(k.Settings, content)
			}
		case !errors.Is(err, fs.ErrNotExist):
			g.recordError(err)
		}
	}

	record, err := rotation.Parse(g.records.Contents[rotation.RecordPath])
	k.Keys = record.State
	g.recordError(err)
}

// addRecords adds the state that earlier runs recorded in files on the host.
func (g *gatherer) addRecords(k *facts.Kubernetes) {
	k.External = records.ExternalID(g.records.Contents[facts.ExternalFile])
	k.ExternalDamaged = g.records.States[facts.ExternalFile] == facts.RecordDamaged
	k.EventsFormed = g.exists(facts.EventsFormedFile)
	k.Formed = g.exists(facts.ExternalFile) || g.exists(facts.FormedFile)
	k.DefaultIPTables = g.exists(facts.DefaultIPTablesFile)
	k.EnforcesPolicies = g.exists(facts.PoliciesEnforcedFile)
	k.PolicyRules = g.exists(facts.PolicyDir)

	g.decodeRecord(facts.CalicoFile, &k.Calico)
	if g.records.States[facts.RestoringFile] != facts.RecordAbsent { // even a damaged file shows that a restore began
		k.Restoring = &facts.Restoring{}
		g.decodeRecord(facts.RestoringFile, k.Restoring)
	}
}

// addManifests adds the images and settings of the static Pods. It returns their flags by the manifest's file name.
func (g *gatherer) addManifests(k *facts.Kubernetes) map[string]map[string]string {
	names, err := resource.ListIfExists(g.env, manifests)
	if err != nil {
		g.recordError(fmt.Errorf("listing %s: %w", manifests, err))
	}

	flagsOf := map[string]map[string]string{}
	for _, name := range names {
		if path.Ext(name) != ".yaml" || strings.HasPrefix(name, ".") {
			continue // the kubelet ignores hidden files, and users keep copies with other extensions
		}

		image, flags := parseManifest(g.content(manifests + "/" + name))
		k.Manifests[name] = image
		flagsOf[name] = flags
		for flag, setting := range settingsByFlag[name] {
			if value := flags[flag]; value != "" {
				k.Settings[setting] = value
			}
		}

		if name == apiServerManifest { // record the age of the manifest
			if info, err := g.env.Files.Stat(manifests + "/" + name); err == nil {
				k.Unchanged = max(0, g.env.Kernel.Now().Sub(info.ModTime))
			}
		}
	}
	return flagsOf
}

// addRuntime adds the container runtime and its data directory.
func (g *gatherer) addRuntime(k *facts.Kubernetes) {
	k.Runtime = container.InUse(g.content)
	if k.Runtime == "" { // Kubewright has set up no runtime, so any CNI files are left over from another cluster
		names, _ := g.env.Files.List(facts.CNIDir) // the directory usually does not exist
		for _, name := range names {
			k.EarlierCNI = append(k.EarlierCNI, facts.CNIDir+"/"+name)
		}
	}

	config := g.content(container.ConfigPath)
	if k.Runtime == "cri-o" {
		config = g.content(crio.ConfigPath)
	}
	if root, ours := container.RootIn(config); ours {
		k.RuntimeRoot = root
	}
}

// addKubelet adds whether the host has joined, and the kubelet's state. It must run after addManifests.
func (g *gatherer) addKubelet(k *facts.Kubernetes) {
	k.Joined = g.exists("/etc/kubernetes/kubelet.conf") &&
		validAt(g.content(credential.KubeletClientPair), g.env.Kernel.Now())
	root, known := resource.KubeletRootIn(string(g.content(resource.KubeletFlags)))
	// The directory counts only if the host has joined, or Kubewright has started its kubelet.
	if known && (k.Joined || g.exists(facts.KubeletVersionFile)) {
		k.KubeletRoot = root
	}
	k.Flannel = k.Joined && g.exists(facts.FlannelSubnetFile)

	if k.Joined || len(k.Manifests) > 0 {
		k.KubeletVersion = g.kubeletVersion()
		healthz := systemd.HTTPAnswers{Name: "kubelet", URL: "http://127.0.0.1:10248/healthz"}
		unhealthy, err := healthz.Check(g.ctx, g.env)
		k.Kubelet = !unhealthy.Failed() && err == nil
	}
}

// addRuntimeHealth adds whether the runtime responds, the state of its store, and the handlers that Pods use.
func (g *gatherer) addRuntimeHealth(k *facts.Kubernetes) {
	unhealthy, err := container.RuntimeAnswers{Name: k.Runtime}.Check(g.ctx, g.env)
	k.RuntimeDown = unhealthy.Failed() || err != nil
	k.Store = g.runtimeStore(*k)
	if !k.RuntimeDown {
		g.addHandlers(k)
	}
}

// localAPIReady reports whether the host's API server is ready. The flags are nil if it has no manifest.
func (g *gatherer) localAPIReady(flags map[string]string, ca facts.CA) bool {
	port := flags["secure-port"]
	if port == "" || ca.Certificate == "" {
		return false
	}

	// Use loopback only if the manifest has no address, because a load balancer there may answer for other API servers.
	address := cmp.Or(flags["advertise-address"], "127.0.0.1")
	return apiReady(g.ctx, net.JoinHostPort(address, port), []byte(ca.Certificate))
}

// kubeletPath repeats bundle.ProgramPath("kubelet"), so that the agent does not link the bundle package.
const kubeletPath = "/usr/local/bin/kubelet"

// kubeletVersion returns the kubelet version recorded on the host. If the record is truncated, or absent because an
// older release of Kubewright started the kubelet, it runs the installed binary.
func (g *gatherer) kubeletVersion() string {
	if version, complete := strings.CutSuffix(string(g.content(facts.KubeletVersionFile)), "\n"); complete {
		return strings.TrimSpace(version)
	}
	output, err := g.env.Exec.Run(g.ctx, resource.Command{Name: kubeletPath,
		Args: []string{"--version"}})
	version, ok := strings.CutPrefix(strings.TrimSpace(output.Stdout), "Kubernetes ")
	if err != nil || !ok {
		return ""
	}
	return version
}

// addEncryption stores the provider and resources of an encryption configuration in settings, but not the keys.
func addEncryption(settings map[string]string, content []byte) {
	provider, resources, err := pki.Encryption(content)
	if err != nil {
		provider = ""
		resources = nil
	}
	settings[facts.EncryptionProvider] = provider
	settings[facts.EncryptedResources] = strings.Join(resources, ",")
}

// hasEntries reports whether a directory exists and is not empty.
func (g *gatherer) hasEntries(dir string) bool {
	held, err := resource.ListIfExists(g.env, dir)
	if err != nil {
		g.recordError(fmt.Errorf("listing %s: %w", dir, err))
	}
	return len(held) > 0
}

// kubeconfigServer returns the API server URL in a kubeconfig, or "".
func kubeconfigServer(kubeconfig []byte) string {
	var c struct {
		Clusters []struct{ Cluster struct{ Server string } }
	}
	if yaml.Unmarshal(kubeconfig, &c) != nil || len(c.Clusters) == 0 {
		return ""
	}
	return c.Clusters[0].Cluster.Server
}

// settingsByFlag maps, for each manifest, the flags that plans and status depend on to their keys in
// facts.Kubernetes.Settings.
var settingsByFlag = map[string]map[string]string{
	apiServerManifest: {
		"service-cluster-ip-range": facts.ServiceRanges, "service-account-issuer": facts.TokenIssuer,
		"encryption-provider-config": facts.Encryption,
		"etcd-servers":               facts.EtcdServers, "etcd-prefix": facts.EtcdPrefix,
		"etcd-servers-overrides": facts.EtcdOverrides,
		"emulated-version":       facts.Emulated,
		"goaway-chance":          facts.GoawayChance,
	},
	"etcd.yaml":                    {facts.KeysAnnotation: facts.EtcdKeys},
	"kube-controller-manager.yaml": {"cluster-cidr": facts.PodRanges, "controllers": facts.Controllers},
}

// content returns a file's content, or nil if the file does not exist.
func (g *gatherer) content(file string) []byte {
	b, err := owned.ReadFile(g.env.Files, file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.recordError(fmt.Errorf("reading %s: %w", file, err))
	}
	return b
}

// SharedContent returns the content of a file that control plane nodes share. If the service account public key is
// missing, it is derived from the private key: the first run was interrupted between writing the two, and no other
// public key would match.
func SharedContent(files resource.Files, file string) ([]byte, error) {
	if file == credential.EncryptionConfig {
		file = encryptionConfigPath(files)
	}

	content, err := owned.ReadFile(files, file)
	if file == credential.ServiceAccountPublic && errors.Is(err, fs.ErrNotExist) {
		var private []byte
		if private, err = owned.ReadFile(files, credential.ServiceAccountKey); err == nil {
			content, err = pki.PublicKeyOf(private)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", file, err)
	}
	return content, nil
}

// parseManifest returns the image and flags of a static Pod's first container. Values of repeatable flags are joined
// with commas. Both results are empty if content is not a Pod.
func parseManifest(content []byte) (image string, flags map[string]string) {
	var pod corev1.Pod
	flags = map[string]string{}
	if yaml.Unmarshal(content, &pod) != nil || len(pod.Spec.Containers) == 0 {
		return "", flags
	}

	c := pod.Spec.Containers[0]
	if keys := pod.Annotations[facts.KeysAnnotation]; keys != "" {
		// Flags name only the paths of key files. This annotation represents their content, and is returned as a flag.
		flags[facts.KeysAnnotation] = keys
	}

	for _, arg := range append(c.Command, c.Args...) {
		if name, value, ok := strings.Cut(strings.TrimPrefix(arg, "--"), "="); ok {
			if earlier, repeated := flags[name]; repeated && staticpod.Repeated(name) {
				value = earlier + "," + value
			}
			flags[name] = value
		}
	}
	return c.Image, flags
}

// validAt reports whether the first certificate in a PEM file, which may also hold its key, has not expired.
func validAt(file []byte, now time.Time) bool {
	for {
		var block *pem.Block
		block, file = pem.Decode(file)
		if block == nil {
			return false
		}
		if block.Type == "CERTIFICATE" {
			c, err := x509.ParseCertificate(block.Bytes)
			return err == nil && now.Before(c.NotAfter)
		}
	}
}

// apiReady reports whether the API server at the given address is ready.
func apiReady(ctx context.Context, address string, ca []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, kube.HealthTime)
	defer cancel()

	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	// Every API server certificate includes the name "kubernetes" (kubeadm's pkiutil.GetAPIServerAltNames).
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, ServerName: "kubernetes",
		MinVersion: tls.VersionTLS12}, DisableKeepAlives: true}
	defer transport.CloseIdleConnections()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+"/readyz?"+cluster.WithoutEvents,
		nil)
	if err != nil {
		return false
	}
	reply, err := (&http.Client{Transport: transport}).Do(request)
	if err != nil {
		return false
	}
	_ = reply.Body.Close()
	return reply.StatusCode == http.StatusOK
}
