package pulltest

import (
	"archive/tar"
	"bytes"
	"cmp"
	"fmt"
	"path"
	"runtime"
	"strings"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/clearsign"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/gzip"
)

// Identities that sign the Kubernetes binaries and the images on registry.k8s.io.
const (
	Staging  = "krel-staging@k8s-releng-prod.iam.gserviceaccount.com"
	Promoter = "krel-trust@k8s-releng-prod.iam.gserviceaccount.com"
)

// Release describes the content to serve.
type Release struct {
	Versions map[string]string // by component; images are served only for these
	Arch     string            // architecture of the binaries and images; the default is that of the test
	Binary   func(name string) []byte
	// Image returns the "config" section of a repository's image and its layers as tar archives.
	Image func(repository string) (config any, layers [][]byte)
}

// Tar returns a tar archive with a binary at each of the given paths.
func Tar(binary func(name string) []byte, paths ...string) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, p := range paths {
		content := binary(path.Base(p))
		check(w.WriteHeader(&tar.Header{Name: p, Mode: 0o755, Size: int64(len(content))}))
		must(w.Write(content))
	}
	check(w.Close())
	return b.Bytes()
}

func gzipped(content []byte) []byte {
	var b bytes.Buffer
	w := must(gzip.NewWriterLevel(&b, gzip.BestSpeed))
	must(w.Write(content))
	check(w.Close())
	return b.Bytes()
}

// withoutV returns a version such as "v1.2.3" without its leading "v".
func withoutV(version string) string { return version[1:] }

func workflow(repository, tag string) string {
	return "https://github.com/" + repository + "/.github/workflows/release.yml@refs/tags/" + tag
}

// addReleases adds the files and images of releases, and returns the keyring for runc and Helm.
func (u *Upstream) addReleases(releases []Release) []byte {
	key := must(openpgp.NewEntity("test", "", "", &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA}))
	for _, r := range releases {
		r.Arch = cmp.Or(r.Arch, runtime.GOARCH)
		u.addFiles(r, key)
		u.addImages(r)
	}
	return Keyring(key)
}

// addFiles adds the release files of dl.k8s.io, GitHub and get.helm.sh. Each has the checksum and signature files that
// its project publishes. key signs runc and Helm.
func (u *Upstream) addFiles(r Release, key *openpgp.Entity) {
	arch := r.Arch
	content := u.content
	for _, name := range []string{"kubelet", "kubeadm", "kubectl", "kube-proxy"} {
		file := "/dl.k8s.io/release/" + r.Versions["kubernetes"] + "/bin/linux/" + arch + "/" + name
		content[file] = r.Binary(name)
		content[file+".sha256"] = []byte(hexSum(content[file]))
		content[file+".sig"], content[file+".cert"] = u.Blob(Staging, content[file])
	}

	assetsPath := func(repository, tag string) string {
		return "/github.com/" + repository + "/releases/download/" + tag + "/"
	}
	checksumLine := func(file string) []byte {
		return fmt.Appendf(nil, "%s  %s\n", hexSum(content[file]), path.Base(file))
	}

	version := r.Versions["containerd"]
	file := assetsPath("containerd/containerd", version) +
		"containerd-static-" + withoutV(version) + "-linux-" + arch + ".tar.gz"
	content[file] = gzipped(Tar(r.Binary, "bin/containerd-shim-runc-v2", "bin/containerd", "bin/ctr"))
	content[file+".sha256sum"] = checksumLine(file)
	content[path.Dir(file)+"/containerd-"+withoutV(version)+"-attestation.intoto.jsonl"] = append(
		u.Provenance(workflow("containerd/containerd", version), content[file]), '\n')

	version = r.Versions["crictl"]
	file = assetsPath("kubernetes-sigs/cri-tools", version) + "crictl-" + version + "-linux-" + arch + ".tar.gz"
	content[file] = gzipped(Tar(r.Binary, "crictl"))
	content[file+".sha256"] = []byte(hexSum(content[file]) + "\n")

	version = r.Versions["cni"]
	file = assetsPath("containernetworking/plugins", version) + "cni-plugins-linux-" + arch + "-" + version + ".tgz"
	content[file] = gzipped(Tar(r.Binary,
		strings.Fields(`./bandwidth ./bridge ./dhcp ./dummy ./firewall ./host-device ./vrf
		./host-local ./ipvlan ./loopback ./macvlan ./portmap ./ptp ./sbr ./static ./tap ./tuning ./vlan`)...))
	content[file+".sha256"] = checksumLine(file)

	version = r.Versions["registry"]
	if version != "" {
		file = assetsPath("distribution/distribution", version) +
			"registry_" + withoutV(version) + "_linux_" + arch + ".tar.gz"
		content[file] = gzipped(Tar(r.Binary, "LICENSE", "registry"))
		content[file+".sha256"] = []byte(hexSum(content[file]) + "\n")
	}

	// runc has a detached signature, and a clear-signed checksum file that also lists its other release files.
	file = assetsPath("opencontainers/runc", r.Versions["runc"]) + "runc." + arch
	content[file] = r.Binary("runc")
	var signature, sums bytes.Buffer
	check(openpgp.ArmoredDetachSign(&signature, key, bytes.NewReader(content[file]), nil))
	w := must(clearsign.Encode(&sums, key.PrivateKey, nil))
	fmt.Fprintf(w, "%s%s", checksumLine("runc.tar.xz"), checksumLine(file))
	check(w.Close())
	content[file+".asc"] = signature.Bytes()
	content[path.Dir(file)+"/runc.sha256sum"] = sums.Bytes()

	// Helm publishes its archive on get.helm.sh, but the signature on GitHub.
	version = r.Versions["helm"]
	if version != "" {
		file = "/get.helm.sh/helm-" + version + "-linux-" + arch + ".tar.gz"
		content[file] = gzipped(Tar(r.Binary, "linux-"+arch+"/helm"))
		var signature bytes.Buffer
		check(openpgp.ArmoredDetachSign(&signature, key, bytes.NewReader(content[file]), nil))
		content[file+".sha256sum"] = checksumLine(file)
		content[assetsPath("helm/helm", version)+path.Base(file)+".asc"] = signature.Bytes()
	}
}

// Keyring encodes a public key in the format of runc.keyring.
func Keyring(key *openpgp.Entity) []byte {
	b := bytes.NewBufferString("pub   ed25519\n\n")
	w := must(armor.Encode(b, openpgp.PublicKeyType, nil))
	check(key.Serialize(w))
	check(w.Close())
	return b.Bytes()
}

// addImages adds the images of each component that has a version in the release, tagged with that version.
func (u *Upstream) addImages(r Release) {
	const k8s, calico = "registry.k8s.io/", "docker.io/calico/"
	imagesByComponent := map[string][]string{
		"kubernetes": {k8s + "kube-apiserver", k8s + "kube-controller-manager", k8s + "kube-scheduler",
			k8s + "kube-proxy"},
		"etcd":           {k8s + "etcd"},
		"coredns":        {k8s + "coredns/coredns"},
		"pause":          {k8s + "pause"},
		"metrics-server": {k8s + "metrics-server/metrics-server"},
		"flannel":        {"ghcr.io/flannel-io/flannel"},
		"calico":         {calico + "node", calico + "cni", calico + "kube-controllers", calico + "typha"},
		"local-storage":  {"docker.io/rancher/local-path-provisioner"},
		"traefik":        {"docker.io/library/traefik"},
		"metallb":        {"quay.io/metallb/controller", "quay.io/metallb/speaker"},
	}
	for component, names := range imagesByComponent {
		for _, name := range names {
			if tag := r.Versions[component]; tag != "" {
				u.addImage(r, repository{u.content, name}, tag)
			}
		}
	}

	if r.Versions["local-storage"] != "" { // its helper image has a version of its own
		u.addImage(r, repository{u.content, "docker.io/library/busybox"}, "1.37.0-glibc")
	}
}

// repository adds manifests and blobs to one repository of the fake registry.
type repository struct {
	content map[string][]byte
	name    string
}

func (r repository) put(kind string, t types.MediaType, content []byte, tags ...string) object {
	digest := "sha256:" + hexSum(content)
	for _, reference := range append(tags, digest) {
		r.content["/v2/"+r.name+"/"+kind+"/"+reference] = content
	}
	return object{"mediaType": t, "digest": digest, "size": len(content)}
}

func (r repository) manifest(t types.MediaType, m object, tags ...string) object {
	m["schemaVersion"] = 2
	m["mediaType"] = t
	return r.put("manifests", t, canonicalJSON(m), tags...)
}

// addImage adds a multi-platform image index. Images on ghcr.io get OCI media types and provenance; all others get
// Docker media types.
func (u *Upstream) addImage(release Release, r repository, tag string) {
	layerType := types.DockerLayer
	configType := types.DockerConfigJSON
	manifestType := types.DockerManifestSchema2
	indexType := types.DockerManifestList
	origin, project, _ := strings.Cut(r.name, "/")
	if origin == "ghcr.io" {
		layerType = types.OCILayer
		configType = types.OCIConfigJSON
		manifestType = types.OCIManifestSchema1
		indexType = types.OCIImageIndex
	}

	config, archives := release.Image(r.name)
	var layers, diffIDs []any
	for _, a := range archives {
		layers = append(layers, r.put("blobs", layerType, gzipped(a)))
		diffIDs = append(diffIDs, "sha256:"+hexSum(a))
	}

	configBlob := r.put("blobs", configType, canonicalJSON(object{"os": "linux", "architecture": release.Arch,
		"config": config, "rootfs": object{"type": "layers", "diff_ids": diffIDs}}))
	platformEntry := r.manifest(manifestType, object{"layers": layers, "config": configBlob})
	platformEntry["platform"] = object{"os": "linux", "architecture": release.Arch}
	otherEntry := func(os, arch string) object {
		return object{"mediaType": manifestType, "digest": "sha256:" + hexSum([]byte(os)), "size": 1,
			"platform": object{"os": os, "architecture": arch}}
	}

	// The index also lists other platforms, whose manifests are not served, so a client must pick the right entry.
	index := object{"manifests": []object{otherEntry("windows", release.Arch), otherEntry("linux", "s390x"),
		platformEntry, otherEntry("unknown", "unknown")}}
	subject := r.manifest(indexType, index, tag)
	sum := hexSum(canonicalJSON(index))

	// Sign the index as each registry's publisher does. Signatures are stored under tags derived from its digest.
	empty := r.put("blobs", types.OCIConfigJSON, []byte("{}"))
	signedBy := func(identities ...string) {
		var signatures []object
		for _, by := range identities {
			payload, annotations := u.Image(by, r.name, "sha256:"+sum)
			d := r.put("blobs", "application/vnd.dev.cosign.simplesigning.v1+json", payload)
			d["annotations"] = annotations
			signatures = append(signatures, d)
		}
		r.manifest(types.OCIManifestSchema1, object{"config": empty, "layers": signatures}, "sha256-"+sum+".sig")
	}

	switch origin {
	case "ghcr.io":
		provenance := r.put("blobs", bundleType, u.Provenance(workflow(project, tag), canonicalJSON(index)))
		attestation := r.manifest(manifestType, object{"artifactType": bundleType, "subject": subject, "config": empty,
			"layers": []object{provenance}})
		r.manifest(indexType, object{"manifests": []object{attestation}}, "sha256-"+sum)
	case "registry.k8s.io": // upstream signs in a staging registry first
		signedBy(Staging, Promoter)
	case "quay.io":
		signedBy("https://github.com/metallb/metallb/.github/workflows/publish.yaml@refs/tags/" + tag)
	}
}
