package facts

// PoliciesEnforcedFile exists on the control plane and etcd hosts of a cluster that has the built-in enforcer of
// NetworkPolicies. It is written before the enforcer is installed.
const PoliciesEnforcedFile = "/var/lib/kubewright/policies-enforced"

// PolicyDir is the directory of the built-in enforcer on a node. It exists for as long as the node may have its rules.
const PolicyDir = "/var/lib/kubewright-policy"

// NftFibIPv6 is the kernel module among PolicyModules that only hosts with IPv6 need.
const NftFibIPv6 = "nft_fib_ipv6"

// PolicyModules returns the kernel modules of the built-in enforcer, which the kernel loads when a rule first needs
// them. It omits nft_counter, which many kernels include in nf_tables without listing it.
func PolicyModules() []string { return []string{"nf_tables", "nft_ct", "nft_fib_ipv4", NftFibIPv6} }
