package importer

import (
	"path"
	"slices"
)

const (
	otherIngress = "the ingress controller is Traefik: see addons.ingress, or list your controller under charts"
	otherStorage = "addons.localStorage provides the StorageClass local-path; list other provisioners under charts"
	onlyLayer2   = "addons.loadBalancer.addresses is one automatically assigned pool in layer 2 mode; for BGP, " +
		"set its bgpPeers by hand; for other setups, list MetalLB under charts"
)

// directory returns an action that copies a path without its trailing slash.
func directory(field string) action { return transformed(field, path.Clean, "expected a directory") }

// kubesprayAddons converts the add-ons that Kubewright also has. The settings of disabled ones are already ignored.
func kubesprayAddons(f *field, vars *node) {
	addresses := f.at("addons.loadBalancer.addresses")
	if vars.get("metallb_enabled").isTrue() {
		// Only automatically assigned addresses in layer 2 mode have an equivalent. The older variables describe one
		// pool, and metallb_config describes several.
		if vars.get("metallb_protocol").peek() != "bgp" && !vars.get("metallb_auto_assign").isFalse() {
			apply(addresses, vars, rule{"metallb_ip_range", (*field).take})
		}
		for _, pool := range vars.find("metallb_config.address_pools.*") {
			layer2Pools := vars.get("metallb_config.layer2").items()
			i := slices.IndexFunc(layer2Pools, func(n *node) bool { return n.peek() == pool.name })
			if i >= 0 && !pool.get("auto_assign").isFalse() {
				layer2Pools[i].explain(NotNeeded, sameByDefault)
				apply(addresses, pool, rule{"ip_range", (*field).take}, rule{"auto_assign", notNeeded(sameByDefault)})
			}
		}
	}

	if addresses.isSet() {
		apply(f, vars, rule{"metallb_enabled metallb_speaker_enabled", notNeeded("implied by addons.loadBalancer")})
		addresses.note = "MetalLB needs a bundle from \"kubewright bundle pull --with metallb\". Its addresses must " +
			"be unused, but the old cluster may still hold them."
	}

	apply(f, vars,
		rule{"metallb_*", unlessDefault("layer2 metallb-system", notCarried(onlyLayer2))},
		rule{"ingress_nginx_enabled", either("addons.ingress.enabled=true", "")},
		rule{"ingress_*", notCarried(otherIngress)},
		rule{"local_path_provisioner_enabled", either("addons.localStorage.enabled=true", "")},
		rule{"local_path_provisioner_claim_root", directory("addons.localStorage.directory")},
		rule{"local_*_provisioner_*", unlessDefault("local-path local-path-storage Delete", notCarried(otherStorage))})
}
