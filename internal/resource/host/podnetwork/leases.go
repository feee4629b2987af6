package podnetwork

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// AddressLeases ensures that the host-local plugin's address leases match a node's Pods. Leaked leases use up the Pod
// CIDR, and a lost lease lets the plugin assign an address twice. It also restarts the Pods that have lost their
// bridge.
type AddressLeases struct {
	// Node, API, Network and Policy are the same as in PodAddresses.
	Node    string      `json:"node"`
	API     kubeapi.API `json:"api"`
	Network string      `json:"network"`
	Policy  bool        `json:"policy,omitempty"`
}

const (
	// surveyTime limits all queries to the runtime in one survey of the leases.
	surveyTime = 10 * time.Second
	// leaseLockTime is how long Apply waits for the plugin's lock, which the plugin holds for milliseconds.
	leaseLockTime = 30 * time.Second
	// containerdTasks has an entry for each running sandbox, even if containerd has lost its record of the sandbox.
	containerdTasks = "/run/containerd/io.containerd.runtime.v2.task/k8s.io"
)

// ID is named after the node.
func (l AddressLeases) ID() resource.ID { return resource.ID{Kind: "address-leases", Name: l.Node} }

func (l AddressLeases) dir() string { return container.LeaseDir(l.Network) }

// readLeases returns the leases in a directory, by address.
func readLeases(env *resource.Env, dir string) (map[netip.Addr]lease, error) {
	names, err := resource.ListIfExists(env, dir)
	if err != nil {
		return nil, fmt.Errorf("listing the addresses of Pods: %w", err)
	}

	leases := map[netip.Addr]lease{}
	for _, name := range names {
		a, err := netip.ParseAddr(name)
		if err != nil || a.String() != name {
			continue // "lock", or "last_reserved_ip.0", which the plugin ignores if it is damaged
		}
		holder, err := container.LeaseHolder(env, path.Join(dir, name))
		if err != nil {
			return nil, err
		}

		switch info, err := env.Files.Stat(path.Join(dir, name)); {
		case err == nil:
			leases[a] = lease{holder: holder, modified: info.ModTime}
		case !errors.Is(err, fs.ErrNotExist): // a missing lease has just been freed, and is skipped
			return nil, err
		}
	}
	return leases, nil
}

// survey reads the leases between two listings of the sandboxes, so that a Pod that starts or stops meanwhile is not
// mistaken for a fault. If a query to the runtime fails, it returns an empty survey and no error, because the runtime's
// health check reports that failure.
func (l AddressLeases) survey(ctx context.Context, env *resource.Env) (leaseSurvey, error) {
	ctx, cancel := context.WithTimeout(ctx, surveyTime)
	defer cancel()

	sandboxesBefore, runtimeErr := env.CRI.Pods(ctx, anyLabels)
	s := leaseSurvey{now: env.Kernel.Now(), known: map[string]bool{}}
	addresses := map[string][]netip.Addr{}
	addressErrs := map[string]error{}
	for _, pod := range sandboxesBefore {
		id := pod.GetId()
		s.known[id] = true
		if pod.GetState() == cri.PodSandboxState_SANDBOX_READY {
			addresses[id], addressErrs[id] = env.CRI.Addresses(ctx, id)
		}
	}

	var err error
	if s.leases, err = readLeases(env, l.dir()); err != nil {
		return leaseSurvey{}, err
	}

	links, err := env.Kernel.Links()
	if err != nil {
		return leaseSurvey{}, fmt.Errorf("listing network interfaces: %w", err)
	}
	tasks, _ := env.Files.List(containerdTasks) // missing with other runtimes
	for _, id := range tasks {
		s.known[id] = true
	}

	detached := container.DetachedSandboxes(env, l.Network)
	sandboxesAfter, err := env.CRI.Pods(ctx, anyLabels)
	runtimeErr = errors.Join(runtimeErr, err)
	for _, pod := range sandboxesAfter {
		id := pod.GetId()
		s.known[id] = true
		if pod.GetState() != cri.PodSandboxState_SANDBOX_READY {
			continue
		}
		runtimeErr = errors.Join(runtimeErr, addressErrs[id])
		// With Policy, Calico must connect the Pods, and otherwise the bridge. A Pod that was connected by the wrong
		// method is left out, because it may never have had a lease.
		connectedByCalico := slices.Contains(links, CalicoLink(pod))
		if len(addresses[id]) > 0 && connectedByCalico == l.Policy {
			s.running = append(s.running, addressUser{id: id, created: pod.GetCreatedAt(), addresses: addresses[id],
				pod: pod.GetMetadata().GetNamespace() + "/" + pod.GetMetadata().GetName(), detached: detached[id]})
		}
	}

	if runtimeErr != nil {
		s = leaseSurvey{}
	}
	return s, nil
}

// inspect surveys the leases and returns their faults. It finds none while the node's Pod CIDRs are unknown.
func (l AddressLeases) inspect(ctx context.Context, env *resource.Env) (leaseSurvey, LeaseFaults, error) {
	s, err := l.survey(ctx, env)
	if err != nil || s.consistent() {
		return s, LeaseFaults{}, err // the usual case, which needs no API request
	}
	ranges, err := ownPodCIDRs(ctx, env, l.API, l.Node, kube.Cached)
	return s, s.faults(ranges), err
}

// Observe records LeaseFaults.
func (l AddressLeases) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	_, faults, err := l.inspect(ctx, env)
	return resource.Observed{State: resource.Present}.WithDetails(faults), err
}

// LostPods returns the names of the Pods that have lost a lease, abbreviated for display.
func (f LeaseFaults) LostPods() string { return podsOf(f.Lost) }

// DescribeDetached returns the names of the Pods that have lost their bridge, abbreviated for display.
func (f LeaseFaults) DescribeDetached() string { return podsOf(f.Detached) }

func podsOf(addresses []PodAddress) string {
	names := lists.Map(addresses, func(a PodAddress) string { return a.Pod })
	slices.Sort(names)
	return words.Join(slices.Compact(names), kubeapi.MaxNames)
}

// Diff lists the leases to free and to restore, and the Pods to restart.
func (l AddressLeases) Diff(o resource.Observed) []resource.Change {
	f := resource.DetailsOf[LeaseFaults](o)
	var changes []resource.Change
	if len(f.Leaked) > 0 {
		changes = append(changes, resource.Change{What: words.Count(len(f.Leaked), "address lease"), Old: "leaked",
			New: "freed", Why: "their Pod sandboxes do not exist"})
	}
	if len(f.Lost) > 0 {
		changes = append(changes, resource.Change{What: "address leases of " + f.LostPods(), Old: "lost",
			New: "restored", Why: "new Pods could get the same addresses"})
	}

	for _, d := range f.Duplicates {
		changes = append(changes, resource.Change{What: "restart of " + d.Pod, Disturbs: true,
			Why: fmt.Sprintf("it has the same IP address, %s, as the older Pod %s", d.Address, d.Owner)})
	}

	if len(f.Detached) > 0 {
		changes = append(changes, resource.Change{What: "restart of " + f.DescribeDetached(), Disturbs: true,
			Why: "they are no longer connected to the node's bridge"})
	}
	return changes
}

// Apply restores lost leases and frees leaked ones, and then stops the sandboxes that are detached from the bridge or
// have duplicate addresses. A recent lease counts as leaked only if the Pod CIDR is exhausted. Apply then first waits
// until its sandbox has appeared, or the lease is too old to belong to a starting sandbox.
func (l AddressLeases) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	var survey leaseSurvey
	var faults LeaseFaults
	// A lease that is still recent after the wait belongs to a sandbox that started meanwhile, and is kept.
	_, err := resource.Poll(ctx, env, time.Second, leaseGrace+2*surveyTime, func(context.Context) (string, error) {
		var err error
		survey, faults, err = l.inspect(ctx, env)
		if err != nil || !slices.ContainsFunc(faults.Leaked, survey.recent) {
			return "", err
		}
		return fmt.Sprintf("waiting until the leases are %s old, because their Pods may be starting", leaseGrace), nil
	})
	if err != nil {
		return err
	}
	if err := l.rewrite(ctx, env, survey, faults); err != nil {
		return fmt.Errorf("repairing the address leases in %s: %w", l.dir(), err)
	}

	for _, pod := range slices.Concat(faults.Duplicates, faults.Detached) {
		if err := container.StopSandbox(ctx, env, pod.Sandbox); err != nil {
			return resource.TransientError{Err: fmt.Errorf("restarting Pod %s: %w", pod.Pod, err)}
		}
	}
	return nil
}

// rewrite changes the lease files under the plugin's lock. It skips files that changed after the survey. The survey
// itself cannot run under the lock, because cri-dockerd does not answer for a sandbox whose plugin is waiting.
func (l AddressLeases) rewrite(ctx context.Context, env *resource.Env, survey leaseSurvey, faults LeaseFaults) error {
	ctx, cancel := context.WithTimeout(ctx, leaseLockTime)
	defer cancel()

	unlock, err := env.Files.Lock(ctx, path.Join(l.dir(), "lock"))
	if err != nil {
		return err
	}
	defer unlock()

	current, err := readLeases(env, l.dir())
	if err != nil {
		return err
	}
	unchanged := func(a netip.Addr) bool {
		return current[a].holder == survey.leases[a].holder && current[a].modified.Equal(survey.leases[a].modified)
	}
	for _, lost := range faults.Lost {
		if unchanged(lost.Address) {
			// This is the format of Reserve in host-local's backend/disk. All runtimes name the interface eth0.
			err = errors.Join(err, env.Files.Write(path.Join(l.dir(), lost.Address.String()),
				resource.Attributes{Mode: 0o600}, strings.NewReader(lost.Sandbox+"\r\neth0")))
		}
	}

	for _, a := range faults.Leaked {
		if unchanged(a) && !survey.recent(a) {
			err = errors.Join(err, env.Files.Remove(path.Join(l.dir(), a.String())))
		}
	}
	return err
}

// AddressLeasesReport returns the LeaseFaults of a node.
type AddressLeasesReport struct {
	Leases AddressLeases `json:"leases"`
}

// ID is the same on every host.
func (AddressLeasesReport) ID() resource.ID { return resource.ID{Kind: "lease-faults", Name: "Pods"} }

// Look compares the leases with the sandboxes.
func (r AddressLeasesReport) Look(ctx context.Context, env *resource.Env) (LeaseFaults, error) {
	_, faults, err := r.Leases.inspect(ctx, env)
	return faults, err
}
