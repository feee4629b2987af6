# What the image calico/node needs of Debian 12. It does not build on the layer "netfilter", which may have been collected at
# another time, with another C library.
collector: debian
release: bookworm
layers:
  calico-tools:
    packages: [bash, conntrack, coreutils, debianutils, grep, iproute2, ipset, iptables, kmod, libreadline8, net-tools]
    alone: [bird, runit] # they depend on what only their installation needs, and on libreadline8
    files:
    # Felix runs these.
    - usr/sbin/arp
    - usr/sbin/conntrack
    - usr/sbin/ip
    - usr/sbin/ip*tables
    - usr/sbin/ip*tables-legacy
    - usr/sbin/ip*tables-nft
    - usr/sbin/ip*tables*-restore
    - usr/sbin/ip*tables*-save
    - usr/sbin/ipset
    - usr/sbin/lsmod
    - usr/sbin/modprobe
    - usr/lib/*/xtables/libip*
    - usr/lib/*/xtables/libxt_*
    # BGP. The C library opens libgcc_s when a thread ends.
    - usr/sbin/bird*
    - usr/lib/*/libgcc_s.so.1
    # Upstream's scripts and probes run these.
    - usr/bin/bash
    - usr/bin/cat
    - usr/bin/cp
    - usr/bin/env
    - usr/bin/mkdir
    - usr/bin/rm
    - usr/bin/runsv
    - usr/bin/runsvdir
    - usr/bin/sv
    - usr/bin/svlogd
    - usr/bin/tee
    - usr/bin/touch
    - usr/bin/which.debianutils
    # For "kubectl exec".
    - usr/bin/grep
    - usr/bin/ls
    - usr/bin/sleep
