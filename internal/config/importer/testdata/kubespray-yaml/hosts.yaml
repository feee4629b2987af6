all:
  vars:
    ansible_user: root
    enable_dual_stack_networks: true
    container_manager: docker
    docker_registry_mirrors: ["https://mirror.example.com"]
    docker_insecure_registries: ["registry.example.com:5000"]
    kube_network_plugin: cilium
    cilium_tunnel_mode: geneve
    kube_pod_security_use_default: true
    kube_pod_security_default_warn: restricted
    kube_proxy_remove: true
    enable_nodelocaldns: false
    kube_vip_enabled: true
    kube_vip_controlplane_enabled: true
    kube_vip_address: 192.0.2.10
    loadbalancer_apiserver: {address: "{{ kube_vip_address }}", port: 6443}
  hosts:
    node1: {ansible_host: 192.0.2.11, ip: 192.0.2.11, access_ip: 192.0.2.11, ip6: "2001:db8::11"}
    node2: {ansible_host: 192.0.2.12, access_ip: 192.0.2.212, ip6: "2001:db8::12"}
  children:
    kube-master:
      hosts:
        node1:
    kube-node:
      hosts:
        node[1:2]:
    etcd:
      hosts:
        node1:
    k8s-cluster:
      children:
        kube-master:
        kube-node:
    calico-rr:
      hosts: {}
