package v1alpha1

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Limits for pools. Each pool gets a copy of the top-level settings, and each host one of its pool's labels and taints.
const (
	maxPools      = 100
	maxPoolLabels = 100
	maxInherited  = 1 << 20 // bytes, for all pools together
)

// checkPoolNames validates the names of pools and the references to them. It also completes the pools' runtimes, which
// the checks of other sections read.
func (v *validation) checkPoolNames(c *Cluster) {
	// Each pool gets a copy of these sections. Their printed length is an estimate of their size.
	bytesPerPool := func() int { return len(fmt.Sprint(c.Kubelet, c.Runtime, c.HostPreparation)) }
	switch n := len(c.Pools); {
	case n > maxPools:
		v.reject("pools", fmt.Sprintf("at most %d", maxPools), "the list has %d entries", n)
	case n > 0 && n*bytesPerPool() > maxInherited:
		v.reject("pools", "fewer pools, or smaller kubelet, runtime and hostPreparation sections",
			"the pools inherit more than %d MiB of settings in total", maxInherited>>20)
	}

	// Drop a rejected list, so that later checks do not copy the settings into each of its pools.
	if v.rejected["pools"] {
		c.Pools = nil
		return
	}

	var names []string
	for i, p := range c.Pools {
		v.checkUniqueName(poolPrefix(i)+"name", p.Name, names)
		names = append(names, p.Name)
		inherit(v.document, poolPrefix(i)+"runtime", &c.Pools[i].Runtime, c.Runtime)
	}

	want := "an entry with that name in pools"
	if len(names) > 0 {
		want = shorten(oneOfWords(names))
	}
	for i, h := range c.Hosts {
		if h.Pool != "" && c.PoolOf(h) == nil {
			v.reject(fmt.Sprintf("hosts[%d].pool", i), want, "there is no pool %q", h.Pool)
		}
	}
}

func (v *validation) checkUniqueName(field, name string, taken []string) {
	if !dnsLabel().MatchString(name) {
		v.wrongOrMissing(field, name, "a DNS label: up to 63 lowercase letters, digits and hyphens")
	} else if slices.Contains(taken, name) {
		v.reject(field, "a unique name", "%s is given twice", name)
	}
}

// checkPools completes each pool with the top-level settings, which must have been checked, and validates the result.
func (v *validation) checkPools(c *Cluster) {
	var poolFields []string
	for field := range v.positions {
		if strings.HasPrefix(field, "pools[") {
			poolFields = append(poolFields, field)
		}
	}

	for i := range c.Pools {
		p := &c.Pools[i]
		prefix := poolPrefix(i)
		inherit(v.document, prefix+"kubelet", &p.Kubelet, c.Kubelet)
		inherit(v.document, prefix+"hostPreparation", &p.HostPreparation, c.HostPreparation)
		// Run the top-level checks as if the pool's fields were at the top level.
		poolValidation := v.scopedTo(prefix, poolFields)
		poolValidation.checkPoolSettings(*c, *p)
		v.copyResults(prefix, poolValidation)
	}
}

// scopedTo returns a validation that sees the fields with a prefix, such as "pools[0].", as top-level fields.
func (v *validation) scopedTo(prefix string, fields []string) *validation {
	inner := &validation{document: newDocument(v.file), hosts: v.hosts, adopted: v.adopted,
		acceptsAdoptedRanges: v.acceptsAdoptedRanges, newerKubernetes: v.newerKubernetes}
	for _, field := range fields {
		if rest, found := strings.CutPrefix(field, prefix); found {
			inner.positions[rest] = inner.positions[""]
			inner.empty[rest] = v.empty[field]
			inner.rejected[rest] = v.rejected[field]
			inner.faulty[rest] = v.faulty[field]
		}
	}
	return inner
}

// copyResults records the errors, refusals and warnings of a validation from scopedTo under their full paths, except
// for those that repeat a top-level mistake.
func (v *validation) copyResults(prefix string, inner *validation) {
	for _, p := range inner.problems {
		section, _, _ := strings.Cut(p.Field, ".")
		if inner.isSet(p.Field) || !v.hasProblem(section) {
			v.record(prefix+p.Field, p.Want, p.Wrong)
		}
	}
	for _, p := range inner.refusals {
		if inner.isSet(p.Field) {
			located := v.problem(prefix+p.Field, p.Want, p.Wrong)
			located.ignored = p.ignored
			located.risk = p.risk
			v.refusals = append(v.refusals, located)
		}
	}
	for _, p := range inner.warnings {
		if inner.isSet(p.Field) {
			v.warn(prefix+p.Field, p.Want, p.Wrong)
		}
	}
}

// checkPoolSettings validates a pool with the checks of the top-level sections. It puts the pool's settings into c,
// which is a copy of the cluster. v must see the pool's fields as top-level fields; see scopedTo.
func (v *validation) checkPoolSettings(c Cluster, p Pool) {
	if n := len(p.Labels) + len(p.Taints); n > maxPoolLabels {
		v.reject("labels", fmt.Sprintf("at most %d", maxPoolLabels), "the pool has %d labels and taints", n)
		return
	}

	v.checkLabels("labels", p.Labels)
	v.checkTaints("taints", p.Taints)
	v.checkSharedSettings(&c, p)
	c.Kubelet = p.Kubelet
	c.Runtime = p.Runtime
	c.HostPreparation = p.HostPreparation
	v.checkPreparation(c.HostPreparation)
	v.checkHostAliases(&c)
	v.warnAboutPreparation(c.HostPreparation)
	v.checkRuntime(c.Runtime)
	if v.isSet("runtime") {
		poolRuntime := c.topLevelRuntime() // c now has the pool's settings at its top level
		v.checkSeparate("runtime.root", poolRuntime.Root, c.Etcd.DataDir, c.Etcd.Events.DataDir)
	}

	v.checkFiles(p.Files)
	v.between("kubelet.maxPods", c.Kubelet.MaxPods, 1, maxPodsLimit)
	for _, text := range c.Network.PodRanges {
		if cidr, err := netip.ParsePrefix(text); err == nil && v.isSet("kubelet.maxPods") {
			v.checkMaxPods(&c, "kubelet.maxPods", cidr)
		}
	}

	if v.isSet("kubelet.config") {
		// Managed fields that repeat Kubewright's own values are allowed, as at the top level.
		removeFields(c.Kubelet.Config, "", c.ownKubeletFields())
	}
	v.checkKubelet(&c)
	v.refuseKubeletMistakes(c.Kubelet)
}

// checkSharedSettings rejects the settings of a pool that would also affect other hosts.
func (v *validation) checkSharedSettings(c *Cluster, p Pool) {
	const want = "the setting at the top level"
	if !slices.Equal(p.Kubelet.ClusterDNS, c.Kubelet.ClusterDNS) {
		v.reject("kubelet.clusterDNS", want, "it cannot differ between pools")
	}

	inPool := p.HostPreparation
	topLevel := c.HostPreparation
	sharesBundle := func(p HostPreparation) bool { return p.ShareBundle == nil || *p.ShareBundle } // on by default
	if sharesBundle(inPool) != sharesBundle(topLevel) {
		v.reject("hostPreparation.shareBundle", want, "it cannot differ between pools")
	}
	if inPool.SELinux == Enforcing && topLevel.SELinux != Enforcing {
		v.reject("hostPreparation.selinux", want+", and permissive or leave in the other pools",
			"enforcing also changes the system Pods of other nodes")
	}
}

// checkKubeletRoot validates kubelet.rootDir, which is passed to the kubelet without quotes.
func (v *validation) checkKubeletRoot(c *Cluster) {
	const field = "kubelet.rootDir"
	root := c.Kubelet.Root()
	if root == defaultKubeletRoot {
		return
	}

	v.checkDedicatedDirectory(field, root, defaultKubeletRoot)
	if !v.hasProblem(field) {
		v.matches(field, root, plainPath, "a path of letters, digits, and _ . -")
	}
	if len(root) > maxKubeletRoot {
		v.reject(field, fmt.Sprintf("at most %d, because it holds Unix sockets", maxKubeletRoot),
			"the path has %d characters", len(root))
	}
	v.checkSeparate(field, root, defaultKubeletRoot, "/var/lib/kubewright", c.topLevelRuntime().Root, c.Etcd.DataDir,
		c.Etcd.Events.DataDir, c.Backup.Directory)
}

// maxKubeletRoot leaves room for the names of plugin sockets, whose whole paths are limited to 107 bytes.
const maxKubeletRoot = 50

// checkSeparate rejects a directory that contains one of the others, or is inside one. Empty ones are ignored.
func (v *validation) checkSeparate(field, dir string, others ...string) {
	for _, other := range others {
		if other != "" && directoriesOverlap(dir, other) && !v.hasProblem(field) {
			v.reject(field, "a separate directory", "%s overlaps with %s", dir, other)
		}
	}
}

// warnAboutHostCounts warns about a pool without hosts, and about a maxUnavailable that probably lacks its percent
// sign.
func (v *validation) warnAboutHostCounts(c *Cluster) {
	if len(v.problems) > 0 { // the hosts may be incomplete
		return
	}
	check := func(field string, r Rollout, workers int) {
		n, percent := parseMaxUnavailable(r.MaxUnavailable)
		// A rollout changes one worker first, the canary. With one or two workers, at most one remains after that, so
		// maxUnavailable makes no difference.
		if v.isSet(field) && !percent && n > workers && workers > 2 {
			v.warn(field, "a smaller number, or a percentage such as 25% or 100%",
				fmt.Sprintf("%d is more than the %d workers, so all but the canary are changed at once", n, workers))
		}
	}

	poolHasHosts := map[string]bool{}
	workersPerPool := map[string]int{}
	workers := 0
	for _, h := range v.hosts {
		poolHasHosts[h.Pool] = true
		if slices.Equal(h.Roles, []Role{Worker}) { // hosts with other roles are always changed one at a time
			workersPerPool[h.Pool]++
			workers++
		}
	}

	check("rollout.maxUnavailable", c.Rollout, workers)
	for i, p := range c.Pools {
		check(poolPrefix(i)+"rollout.maxUnavailable", p.Rollout, workersPerPool[p.Name])

		// An included file may define pools for other clusters, so its unused pools get no warning.
		field := poolPrefix(i) + "name"
		inIncludedFile := v.positions[field].line >= linesPerPart
		if !poolHasHosts[p.Name] && !inIncludedFile {
			v.warn(field, fmt.Sprintf(`"pool: %s" in an entry of hosts`, p.Name), "the pool has no hosts")
		}
	}
}
