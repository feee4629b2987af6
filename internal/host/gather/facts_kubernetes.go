package gather

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/staticpod"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// kubernetes returns the state of the Kubernetes components on the host.
func (g *gatherer) kubernetes() facts.Kubernetes {
	k := facts.Kubernetes{CAs: map[string]facts.CA{}, Shared: map[string]string{}, Manifests: map[string]string{},
		Settings: map[string]string{}}
	for _, name := range pki.CAs() {
		if certificate := g.content(credential.PKIDir + "/" + name + ".crt"); certificate != nil {
			k.CAs[name] = facts.CA{Certificate: string(certificate), Key: g.exists(credential.PKIDir + "/" + name +
				".key")}
		}
	}

	for _, file := range credential.SharedFiles() {
		content, err := SharedContent(g.env.Files, file)
		switch {
		case err == nil:
			k.Shared[file] = resource.DigestOf(content)
			if file == credential.EncryptionConfig {
				encrypted(k.Settings, content)
			}
		case !errors.Is(err, fs.ErrNotExist):
			g.recordError(err)
		}
	}

	record, err := rotation.Parse(g.content(rotation.RecordPath))
	k.Keys = record.State
	if err != nil {
		g.recordError(err)
	}
	k.External, k.EventsFormed = g.external(), g.exists(facts.EventsFormedFile)
	k.Formed = g.exists(facts.ExternalFile) || g.exists(facts.FormedFile)
	k.Backups = g.exists(backup.SettingsPath)
	k.DefaultIPTables = g.exists(facts.DefaultIPTablesFile)

	if content := g.content(facts.CalicoFile); content != nil {
		if err := json.Unmarshal(content, &k.Calico); err != nil {
			g.recordError(fmt.Errorf("%s is damaged: %w", facts.CalicoFile, err))
		}
	}
	if content := g.content(facts.RestoringFile); content != nil {
		k.Restoring = &facts.Restoring{}
		if err := json.Unmarshal(content, k.Restoring); err != nil {
			g.recordError(fmt.Errorf("%s is damaged: %w", facts.RestoringFile, err))
		}
	}

	names, err := resource.ListIfExists(g.env, manifests)
	if err != nil {
		g.recordError(fmt.Errorf("listing %s: %w", manifests, err))
	}
	port := ""
	of := map[string]map[string]string{}

	// Use loopback only if the manifest has no address, because a load balancer there may answer for other API servers.
	address := "127.0.0.1"
	for _, name := range names {
		if path.Ext(name) != ".yaml" || strings.HasPrefix(name, ".") {
			continue // the kubelet ignores hidden files, and users keep copies with other extensions
		}
		image, flags := parseManifest(g.content(manifests + "/" + name))
		k.Manifests[name] = image
		for flag, setting := range settings[name] {
			if value := flags[flag]; value != "" {
				k.Settings[setting] = value
			}
		}

		switch name {
		case facts.MainEtcd + ".yaml", facts.EventsEtcd + ".yaml":
			of[strings.TrimSuffix(name, ".yaml")] = flags
		case "kube-apiserver.yaml":
			if i, err := g.env.Files.Stat(manifests + "/" + name); err == nil {
				k.Unchanged = max(0, g.env.Kernel.Now().Sub(i.ModTime))
			}
			port = flags["secure-port"]
			address = cmp.Or(flags["advertise-address"], address)
		}
	}

	if server := kubeconfigServer(g.content("/etc/kubernetes/admin.conf")); server != "" {
		k.Settings[facts.Endpoint] = server
	}
	k.Runtime = container.InUse(g.content)
	if k.Runtime == "" {
		names, _ := g.env.Files.List(facts.CNIDir) // the directory usually does not exist
		for _, name := range names {
			k.EarlierCNI = append(k.EarlierCNI, facts.CNIDir+"/"+name)
		}
	}

	config := g.content(container.ConfigPath)
	if k.Runtime == "cri-o" {
		config = g.content(crio.ConfigPath)
	}
	if root, own := container.RootIn(config); own {
		k.RuntimeRoot = root
	}

	k.Etcd = g.etcd(facts.MainEtcd, of[facts.MainEtcd])
	k.Events = g.etcd(facts.EventsEtcd, of[facts.EventsEtcd])
	k.Joined = g.exists("/etc/kubernetes/kubelet.conf") &&
		validAt(g.content("/var/lib/kubelet/pki/kubelet-client-current.pem"), g.env.Kernel.Now())
	if root, known := resource.KubeletRootIn(string(g.content(resource.KubeletFlags))); known &&
		(k.Joined || g.exists(facts.KubeletVersionFile)) {
		k.KubeletRoot = root
	}
	k.Flannel = k.Joined && g.exists(facts.FlannelSubnetFile)

	if k.Joined || len(k.Manifests) > 0 {
		k.KubeletVersion = g.kubeletVersion()
		unhealthy, err := systemd.HTTPAnswers{Name: "kubelet", URL: "http://127.0.0.1:10248/healthz"}.Check(g.ctx,
			g.env)
		k.Kubelet = !unhealthy.Failed() && err == nil
	}

	k.Checkpoints, err = checkpoint.Read(g.ctx, g.env)
	g.recordError(err)
	if k.Runtime != "" {
		unhealthy, err := container.RuntimeAnswers{Name: k.Runtime}.Check(g.ctx, g.env)
		k.RuntimeDown = unhealthy.Failed() || err != nil
		k.Store = g.runtimeStore(k)
		if !k.RuntimeDown { // errors are ignored, because a broken runtime must not block its own repair
			k.HandlersInUse, _ = container.HandlersInUse(g.ctx, g.env, string(config))
		}
	}

	g.adoption(&k)
	k.CollectedImages = collected.Recorded(g.env)
	if ca := k.CAs[pki.Kubernetes]; port != "" && ca.Certificate != "" {
		k.API = apiReady(g.ctx, net.JoinHostPort(address, port), []byte(ca.Certificate))
	}
	return k
}

// kubeletPath repeats bundle.ProgramPath("kubelet"), so that the agent does not link the bundle package.
const kubeletPath = "/usr/local/bin/kubelet"

// kubeletVersion returns the kubelet version recorded on the host. If there is no record, because an older release of
// Kubewright started the kubelet, it runs the installed binary.
func (g *gatherer) kubeletVersion() string {
	if content := g.content(facts.KubeletVersionFile); content != nil {
		return strings.TrimSpace(string(content))
	}
	said, err := g.env.Exec.Run(g.ctx, resource.Command{Name: kubeletPath,
		Args: []string{"--version"}})
	version, ok := strings.CutPrefix(strings.TrimSpace(said.Stdout), "Kubernetes ")
	if err != nil || !ok {
		return ""
	}
	return version
}

// encrypted stores the provider and resources of an encryption configuration in settings. It does not store the keys.
func encrypted(settings map[string]string, content []byte) {
	provider, resources, err := pki.Encryption(content)
	if err != nil {
		provider = ""
		resources = nil
	}
	settings[facts.EncryptionProvider] = provider
	settings[facts.EncryptedResources] = strings.Join(resources, ",")
}

// etcd returns the state of the host's member of the named etcd cluster. The flags come from the member's manifest, and
// are nil if it has none.
func (g *gatherer) etcd(name string, flags map[string]string) facts.Etcd {
	e := facts.Etcd{
		DataDir: flags["data-dir"], ClientURL: flags["advertise-client-urls"],
		PeerURL:        flags["initial-advertise-peer-urls"],
		InitialCluster: flags["initial-cluster"], InitialClusterState: flags["initial-cluster-state"],
		Forced: flags["force-new-cluster"] == "true",
	}

	_, parked := parseManifest(g.content(etcdmember.ParkedManifest(manifests, name)))
	dataDir := cmp.Or(e.DataDir, parked["data-dir"], "/var/lib/"+name)
	e.Log = g.hasEntries(cmp.Or(flags["wal-dir"], dataDir+"/member/wal"))
	e.Data = e.Log || g.hasEntries(dataDir+"/member")
	e.Restored = string(g.content(dataDir + "/member/" + etcdmember.RestoredMark))
	if flags != nil {
		client := ""
		if name == facts.EventsEtcd {
			client = etcdmember.EventsClient
		}
		g.member(&e, flags["listen-client-urls"], client)
	}

	// A log that cannot be read is no evidence of stale data, and must not keep the host from being repaired.
	if owner, err := etcdmember.DataOwner(g.env, dataDir); err == nil {
		e.DataMember = owner.Member
		e.DataCluster = owner.Cluster
		e.RolledBack = !e.Quorum && etcdmember.RolledBack(g.ctx, g.env, name, dataDir)
	}
	return e
}

// external returns the ID of the external etcd cluster that is recorded on the host, or "".
func (g *gatherer) external() string {
	content := g.content(facts.ExternalFile)
	for line := range strings.Lines(string(content)) {
		if id, is := strings.CutPrefix(line, facts.ExternalCluster); is {
			return strings.TrimSpace(id)
		}
	}
	if content != nil {
		g.recordError(fmt.Errorf("%s does not contain an etcd cluster ID", facts.ExternalFile))
	}
	return ""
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

// settings maps, for each manifest, the flags that plans and status depend on to their keys in
// facts.Kubernetes.Settings.
var settings = map[string]map[string]string{
	"kube-apiserver.yaml": {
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
		// the annotation stands in for the content of the key files that flags refer to
		flags[facts.KeysAnnotation] = keys
	}

	for _, arg := range append(c.Command, c.Args...) {
		if name, value, ok := strings.Cut(strings.TrimPrefix(arg, "--"), "="); ok {
			if before, again := flags[name]; again && staticpod.Repeated(name) {
				value = before + "," + value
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

// member queries the status of the local etcd member, at the loopback address among the client URLs from its manifest.
func (g *gatherer) member(e *facts.Etcd, clients, client string) {
	at := onLoopback(clients)
	if at == "" {
		e.Unhealthy = "its manifest has no loopback address in --listen-client-urls"
		return
	}

	found, err := etcdmember.Report{URL: at, Client: client}.Look(g.ctx, g.env)
	s, _ := found.(etcd.Status)
	if err != nil {
		s.Unhealthy = err.Error()
	}
	e.ID = s.ID
	e.Leader = s.Leader
	e.Learner = s.Learner
	e.Unhealthy = s.Unhealthy
	e.Alarms = s.Alarms
	e.Quorum = s.ID != "" && s.Unhealthy == "" && !s.Learner

	for _, m := range s.Members {
		e.Members = append(e.Members, facts.EtcdMember{ID: m.ID, Name: m.Name, Learner: m.Learner,
			PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs})
	}
}

// onLoopback returns the first loopback URL in a comma-separated list, or "".
func onLoopback(urls string) string {
	for u := range strings.SplitSeq(urls, ",") {
		parsed, err := url.Parse(u)
		if err != nil {
			continue
		}
		if a, err := netip.ParseAddr(parsed.Hostname()); (err == nil && a.IsLoopback()) ||
			parsed.Hostname() == "localhost" {
			return u
		}
	}
	return ""
}

// apiTime is the timeout for the local API server's readiness check. A healthy server answers in milliseconds.
const apiTime = 2 * time.Second

// apiReady reports whether the API server at the given address is ready.
func apiReady(ctx context.Context, at string, ca []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, apiTime)
	defer cancel()

	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	// Every API server certificate includes the name "kubernetes" (kubeadm's pkiutil.GetAPIServerAltNames).
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, ServerName: "kubernetes",
		MinVersion: tls.VersionTLS12}, DisableKeepAlives: true}
	defer transport.CloseIdleConnections()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+at+"/readyz?"+cluster.WithoutEvents, nil)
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
