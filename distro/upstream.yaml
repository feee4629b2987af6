# Where "bundle pull" gets each component, and who has to have signed it (internal/bundle/pull/source.go explains each
# key). Versions are those of the release files. Nothing here goes into a built bundle.
#
# "digests" pins image indexes, so that a pull survives a signature that upstream failed to publish. Unless noted, they
# are from the image promoter's manifests: registry.k8s.io/images in github.com/kubernetes/k8s.io, at the commits
# ccaa83d6b8 (v1.37.3) and 0236a67061 (the others). An image without a pin needs its signature.
kubernetes:
  program: kubernetes
  files:
  # kubernetes.io/docs/tasks/administer-cluster/verify-signed-artifacts names both identities.
  - url: https://dl.k8s.io/release/${version}/bin/linux/${arch}/${binary}
    checksum: ${binary}.sha256
    cosign: {identity: krel-staging@k8s-releng-prod.iam.gserviceaccount.com, issuer: "https://accounts.google.com"}
    binaries: [kubelet, kubeadm, kubectl, kube-proxy] # kube-proxy removes its rules when a host is reset
  images:
  - name: registry.k8s.io/kube-apiserver:${version}
    cosign: &promoter {identity: krel-trust@k8s-releng-prod.iam.gserviceaccount.com, issuer: "https://accounts.google.com"}
    binaries: [usr/local/bin/kube-apiserver] # control plane nodes test backups with it
    digests:
      v1.34.4: sha256:f2b5a686d329b24ef4f4b057ddaf61e01874122d584e99c2a19d1e1714e4b7ae
      v1.36.4: sha256:cfcdb01653308b975d589b528bfafe54011dfae925d85059177d95963a622748
      v1.37.3: sha256:1a00343a748fe98faed757d719c4836465dfc63c96a6d3d07f2fc20397971773
  - name: registry.k8s.io/kube-controller-manager:${version}
    cosign: *promoter
    asked: [usr/local/bin/kube-controller-manager]
    digests:
      v1.34.4: sha256:b8f0ae8a1bddb70981f4999e63df7e59838b9b4ee27831831802317101164e1e
      v1.36.4: sha256:232878d552ad5395562c8a9091a6c963f897ffbcf08f39be8f57ba8776bb3821
      v1.37.3: sha256:93a91189c9d78dff3143362a1e475a3edd04e8f01b91e621f23fdac3dea7cf8d
  - name: registry.k8s.io/kube-scheduler:${version}
    cosign: *promoter
    asked: [usr/local/bin/kube-scheduler]
    digests:
      v1.34.4: sha256:5b0dcf6f7178b6bff5cbf59f2a695b13987181cb1610bfca63cad50b1df8f982
      v1.36.4: sha256:7d84d58f091f16399673c87ccf579de50ac6ede39a2d6b82946c2dd5d7838ffc
      v1.37.3: sha256:baff652412202ea98dddc5caa2070800afb267374b3527b344105ae16689f933
  - name: registry.k8s.io/kube-proxy:${version}
    cosign: *promoter
    digests:
      v1.34.4: sha256:be6f624483c350da6022d54965ba5b01b35f067737959d7fb11d625f1d975045
      v1.36.4: sha256:b33fcdd8319290736e566f5fc2225ca07d3c2dfc025fb006342791aa31be4603
      v1.37.3: sha256:bc290f252d4d1dbfd92dbfc66acf2d1f5a83855a0f3e2656e2acb0128dcfcea2
etcd:
  images:
  # Hosts get the binaries of the image, which Kubernetes signs.
  - name: registry.k8s.io/etcd:${number}-0
    tag: ${version}
    cosign: *promoter
    binaries: [usr/local/bin/etcd, usr/local/bin/etcdctl, usr/local/bin/etcdutl]
coredns:
  images:
  - name: registry.k8s.io/coredns/coredns:${version}
    cosign: *promoter
    # Not read from the promoter's manifest: four files in public repositories on GitHub pin this image by this digest.
    digests:
      v1.14.7: sha256:7efd3c635b03efd68c4e8398fc45f0d993d0e9ab016f72c1cefb0fd6d01aa286
pause:
  images:
  - name: registry.k8s.io/pause:${version}
    cosign: *promoter
    digests:
      3.10.1: sha256:278fb9dbcca9518083ad1e11276933a2e96f23de604a3a08cc3c80002767d24c
      3.10.2: sha256:f548e0e8e3dc1896ca956272154dde3314e8cc4fde0a57577ee9fa1c63f5baf4
metrics-server:
  images: [{name: "registry.k8s.io/metrics-server/metrics-server:${version}", cosign: *promoter}]
containerd:
  files:
  # Its Makefile and .github/workflows/release.yml. The static one runs with any C library.
  - url: https://github.com/containerd/containerd/releases/download/${version}/containerd-static-${number}-linux-${arch}.tar.gz
    checksum: ${file}.sha256sum
    attestation: containerd-${number}-attestation.intoto.jsonl
    provenance:
      identity: https://github.com/containerd/containerd/.github/workflows/release.yml@refs/tags/${version}
      issuer: https://token.actions.githubusercontent.com
    binaries: [bin/containerd, bin/ctr, bin/containerd-shim-runc-v2]
runc:
  files:
  # Its script/release_sign.sh.
  - url: https://github.com/opencontainers/runc/releases/download/${version}/${binary}.${arch}
    checksum: runc.sha256sum
    openpgp: true
    binaries: [runc]
crictl:
  files:
  # Its hack/release.sh, which signs nothing.
  - url: https://github.com/kubernetes-sigs/cri-tools/releases/download/${version}/crictl-${version}-linux-${arch}.tar.gz
    checksum: ${file}.sha256
    binaries: [crictl]
cni:
  program: cni
  own: [flannel]
  files:
  # Its .github/workflows/release.yaml, which signs nothing.
  - url: https://github.com/containernetworking/plugins/releases/download/${version}/cni-plugins-linux-${arch}-${version}.tgz
    checksum: ${file}.sha256
    binaries: [bandwidth, bridge, dhcp, dummy, firewall, host-device, host-local, ipvlan, loopback, macvlan, portmap, ptp,
      sbr, static, tap, tuning, vlan, vrf]
flannel:
  images:
  # Its .github/workflows/release.yml.
  - name: ghcr.io/flannel-io/flannel:${version}
    provenance:
      identity: https://github.com/flannel-io/flannel/.github/workflows/release.yml@refs/tags/${version}
      issuer: https://token.actions.githubusercontent.com
approver:
  ownImage: true
policy:
  ownImage: true
  base: tools # for nft
calico:
  images:
  - name: docker.io/calico/node:${version}
  - name: docker.io/calico/cni:${version}
  - name: docker.io/calico/kube-controllers:${version}
  - name: docker.io/calico/typha:${version}
registry:
  files:
  # The stage "releaser" of its Dockerfile. Nothing is signed.
  - url: https://github.com/distribution/distribution/releases/download/${version}/registry_${number}_linux_${arch}.tar.gz
    checksum: ${file}.sha256
    binaries: [registry]
helm:
  files:
  # Its scripts/get-helm-4. A maintainer signs the archive, and attaches the signature to the release on GitHub.
  - url: https://get.helm.sh/helm-${version}-linux-${arch}.tar.gz
    checksum: ${file}.sha256sum
    openpgp: true
    keyring: helm
    signatures: https://github.com/helm/helm/releases/download/${version}/
    binaries: ["linux-${arch}/helm"]
local-storage:
  images:
  # Its .github/workflows/build.yml, which signs nothing.
  - name: docker.io/rancher/local-path-provisioner:${version}
  - name: docker.io/library/busybox:1.37.0-glibc
metallb:
  images:
  # Its .github/workflows/publish.yaml.
  - name: quay.io/metallb/controller:${version}
    cosign: &metallb
      identity: https://github.com/metallb/metallb/.github/workflows/publish.yaml@refs/tags/${version}
      issuer: https://token.actions.githubusercontent.com
  - name: quay.io/metallb/speaker:${version}
    cosign: *metallb
traefik:
  images: [{name: "docker.io/library/traefik:${version}"}]
