apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: shop
hosts:
- {name: m1, address: 192.0.2.11, roles: [control-plane, worker]}
kubeProxy: {mode: ipvs}
addons:
  localStorage: {enabled: true}
  loadBalancer:
    addresses: [192.0.2.200-192.0.2.220, 192.0.2.224/28]
    bgpPeers: [{address: 192.0.2.1, routerASN: 64500, clusterASN: 64512, passwordFile: bgp-password, holdTime: 15s}]
  ingress: {enabled: true, address: 192.0.2.200, extraArgs: {log.level: DEBUG}}
manifests:
- {name: web, path: web, after: [db], images: [quay.io/example/job:1.0]}
charts:
- name: db
  chart: postgres
  repository: https://charts.example.com
  version: 1.2.3
  valuesFiles: [db.yaml]
  values: {fsync: "off", metrics: on, port: "5432", probe: null, resources: {}}
