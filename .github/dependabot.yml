# Only the program's own module is updated. The modules in distro pin what upstream has tested, and a change there
# restarts services on users' hosts.
version: 2
updates:
  - package-ecosystem: gomod
    directory: /
    schedule: {interval: weekly}
    groups:
      # These libraries must have the same version.
      kubernetes:
        patterns: ["k8s.io/*", "sigs.k8s.io/*"]
      others:
        patterns: ["*"]
        exclude-patterns: ["k8s.io/*", "sigs.k8s.io/*"]
        update-types: [minor, patch]
    ignore:
      # Their minor version follows the newest Kubernetes that Kubewright supports.
      - dependency-name: "k8s.io/*"
        update-types: ["version-update:semver-minor"]
