nodes:
- address: 192.0.2.11
  user: admin
  role: [controlplane, etcd, worker]
