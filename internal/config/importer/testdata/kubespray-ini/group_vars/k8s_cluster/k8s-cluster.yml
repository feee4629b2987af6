kube_version: 1.37.1
cluster_name: cluster.local
dns_domain: "{{ cluster_name }}"
kube_network_plugin: calico
calico_ipip_mode: Always
calico_vxlan_mode: Never
flannel_backend_type: host-gw
kube_proxy_mode: iptables
kubelet_max_pods: 150
kube_memory_reserved: 512Mi
kube_feature_gates: [InPlacePodVerticalScaling=true]
kube_apiserver_enable_admission_plugins: [AlwaysPullImages]
kubelet_config_extra_args: {serializeImagePulls: no}
kubeadm_certificate_key: "{{ lookup('password', 'SECRET') }}"
enable_nodelocaldns: yes
nodelocaldns_ip: 169.254.25.10
helm_enabled: true
metallb_enabled: false
additional_sysctl:
- {name: vm.max_map_count, value: 262144}
