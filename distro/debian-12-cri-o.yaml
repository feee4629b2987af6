# What CRI-O needs of Debian 12, on hosts of any distribution.
collector: debian
release: bookworm
hostImages:
  conmon:
    packages: [conmon]
    launched: [usr/bin/conmon]
    files: [usr/lib/*/libgcc_s.so.1] # the C library opens it when a thread ends
