ansible_port: 2200
kube_cpu_reserved: 2
