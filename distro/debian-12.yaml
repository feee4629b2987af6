# Debian 12 for hosts, and what images need of it.
collector: debian
release: bookworm
# What hostPreparation.packages may ask for without a package source. What these depend on comes along, whatever it is.
hosts:
- apparmor      # apparmor_parser, which loads the profile of containers
- ca-certificates
- chrony
- conntrack
- e2fsprogs
- ebtables
- ethtool
- fio           # measures the disk of etcd
- haproxy
- iproute2
- ipset
- iptables
- ipvsadm
- keepalived
- kmod
- logrotate
- mount
- nfs-common    # volumes on NFS
- nftables
- open-iscsi    # volumes on iSCSI
- procps
- socat         # kubectl port-forward by other runtimes than containerd
- tar
- util-linux
- xfsprogs      # volumes on XFS
- zstd
# Layers of images. "alone" takes packages without what they depend on.
layers:
  static:
    alone: [base-files, ca-certificates, netbase]
  netfilter:
    packages: [conntrack, ipset, iptables, kmod, nftables]
# Images that hosts of any distribution run without a container runtime (internal/bundle/build/hostimage.go).
hostImages:
  haproxy:
    packages: [haproxy, procps]
    # The C library opens libgcc_s when a thread ends.
    files: [usr/sbin/haproxy, usr/bin/kill, usr/lib/*/libgcc_s.so.1]
  keepalived:
    packages: [keepalived, bash, coreutils, iproute2, procps]
    files: [usr/sbin/keepalived, usr/bin/bash, usr/bin/sleep, usr/sbin/ip, usr/bin/kill]
  chrony:
    packages: [chrony]
    launched: [usr/sbin/chronyd, usr/bin/chronyc]
    files: [usr/lib/*/libgcc_s.so.1]
  tools:
    packages: [nftables, iptables, conntrack]
    launched:
    - usr/sbin/nft
    - usr/sbin/conntrack
    - usr/sbin/iptables
    - usr/sbin/iptables-save
    - usr/sbin/iptables-restore
    - usr/sbin/ip6tables
    - usr/sbin/ip6tables-save
    - usr/sbin/ip6tables-restore
    files: [usr/lib/*/xtables/libip*, usr/lib/*/xtables/libxt_*]
    environment: {XTABLES_LIBDIR: usr/lib/*/xtables}
