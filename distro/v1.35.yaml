# The components of a bundle of Kubernetes 1.35, in its newest patch. v1.37.yaml explains the keys.
kubernetes: v1.35.12
endOfLife: 2027-02-28 # https://kubernetes.io/releases/
revision: 2
platforms: [linux/amd64, linux/arm64]
distributions: [debian-12]
components:
  kubernetes:
    version: v1.35.12
    date: 2026-12-08T22:10:19Z
    source: the newest patch of the minor
  etcd:
    version: v3.6.18
    date: 2026-12-16T00:12:06Z
    kubeadm: 3.6.6-0
    source: a newer patch of the minor that kubeadm names (DefaultEtcdVersion in cmd/kubeadm/app/constants/constants.go of v1.35.12)
  coredns:
    version: v1.14.7
    date: 2026-08-19T00:39:13Z
    kubeadm: v1.13.1
    source: the newest patch of 1.14, which has security fixes that earlier versions lack
  pause:
    version: 3.10.1
    date: 2026-12-08T22:10:19Z
    source: PauseVersion in cmd/kubeadm/app/constants/constants.go of v1.35.12
  containerd:
    version: v2.4.4
    date: 2026-12-22T21:17:54Z
    source: the newest patch; Kubernetes 1.36 and later need 2.0 (KEP-4033), the kubelet's CRI is v1
  runc:
    version: v1.5.4
    date: 2026-12-18T04:52:30Z
    source: the newest patch of 1.5, which upstream still fixes
  crictl:
    version: v1.36.0
    date: 2026-04-24T15:40:48Z
    commit: 88d8ad9d40f82726fda53c2d271e6172b4c619c9
    source: that of the next minor, since v1.35.0 cannot be had as a module; both speak CRI v1
  cni:
    version: v1.9.1
    date: 2026-02-19T11:31:52Z
    commit: adc3e6b5b581638afbd194cf2e9319ecbb0151a1
    source: the newest patch of the line; v1.10.0 begins another
  flannel:
    version: v0.28.11
    date: 2026-11-19T17:07:32Z
    source: the newest patch
  metrics-server:
    version: v0.9.2
    date: 2026-12-17T09:01:55Z
    source: the newest patch; its README names Kubernetes 1.34 and later
  approver:
    version: v0.1.1
    date: 2027-01-08T00:00:00Z
    source: Kubewright's own, whose version and date change with its program
  policy:
    version: v0.1.0
    date: 2027-01-08T00:00:00Z
    source: Kubewright's own, around the policy controller of kube-router v2.12.1
optional:
  calico:
    version: v3.28.5
    moduleVersion: v1.11.0-cni-plugin.0.20250813170300-a0db560f0520
    date: 2025-08-13T17:03:00Z
    distributions: [debian-12-calico]
    source: a release that builds from its Go module with a published version of github.com/projectcalico/api
  docker:
    version: v0.4.0
    date: 2025-04-15T08:40:27Z
    commit: a8698e96cbc06edee82299304d4ea086dc2cd420
    distributions: [debian-13-docker]
    source: a release of cri-dockerd that builds from its Go module, and tells kubelets its cgroup driver (KEP-4033)
  registry:
    version: v3.1.5
    date: 2026-12-21T19:13:15Z
    source: the newest patch of distribution v3
  cri-o:
    version: v1.37.5
    date: 2026-12-01T13:48:58Z
    distributions: [debian-12-cri-o]
    source: the newest patch of the minor that matches the default Kubernetes version
  helm:
    version: v4.3.3
    date: 2026-12-06T21:58:41Z
    source: the newest patch of Helm 4.3
  local-storage:
    version: v0.0.37
    date: 2026-08-05T02:51:08Z
    distributions: [debian-13-busybox]
    source: the release of local-path-provisioner that Kubewright's manifests are written for
  metallb:
    version: v0.16.2
    date: 2026-11-04T11:46:11Z
    source: the release that Kubewright's manifests and CRDs are written for
  traefik:
    version: v3.7.23
    date: 2026-12-17T09:28:06Z
    distributions: [debian-13-busybox]
    source: the release that Kubewright's manifests are written for; it supports Gateway API v1.6
