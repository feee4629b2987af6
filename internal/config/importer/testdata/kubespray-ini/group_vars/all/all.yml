bin_dir: /usr/local/bin
loadbalancer_apiserver: {address: 192.0.2.10, port: 8443}
apiserver_loadbalancer_domain_name: k8s.example.com
upstream_dns_servers: [192.0.2.53]
https_proxy: http://proxy.example.com:3128
http_proxy: http://me:SECRET@proxy.example.com:3128
no_proxy: example.com,192.0.2.0/24
kube_network_plugin: flannel
kube_pods_subnet: 10.1.0.0/16
containerd_registries_mirrors:
- prefix: docker.io
  mirrors:
  - {host: "https://mirror.example.com", capabilities: [pull, resolve], skip_verify: false}
containerd_registry_auth:
- registry: registry.example.com
  username: robot
  password: !vault |
    $ANSIBLE_VAULT;1.1;AES256
    SECRET
docker_daemon_graph: /data/docker
