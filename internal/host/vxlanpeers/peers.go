// Package vxlanpeers is the service that keeps the VXLAN filter's list of public node addresses current. It copies
// flannel's peers from the kernel, so it needs no credentials, and a node is allowed however it joined.
package vxlanpeers

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/vxlanfilter"
)

const (
	// pollInterval limits how long a node that has joined is dropped.
	pollInterval = 2 * time.Second
	// reloadInterval is the time after which an unchanged set is loaded again. The filter's unit may have replaced it
	// with elements that it read just before they changed.
	reloadInterval = time.Minute
)

// Follower copies the public addresses of nodes into the filter's sets.
type Follower struct {
	env *resource.Env
	// nft is the path of the nft binary.
	nft string
	// loaded holds the last successful update of each family.
	loaded map[vxlanfilter.Family]update
}

type update struct {
	addresses []netip.Addr
	at        time.Time
}

// New returns a Follower that runs the nft binary at the given path.
func New(env *resource.Env, nft string) *Follower {
	return &Follower{env: env, nft: nft, loaded: map[vxlanfilter.Family]update{}}
}

// Run calls Sync until the context ends or Sync fails. The sets keep their elements in both cases.
func (f *Follower) Run(ctx context.Context) error {
	ticks := time.Tick(pollInterval)
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-ticks:
			if err := f.Sync(ctx, now); err != nil && ctx.Err() == nil {
				return err
			}
		}
	}
}

// Sync allows flannel's public peers and the addresses from the cluster file, and no others.
func (f *Follower) Sync(ctx context.Context, now time.Time) error {
	listed, err := resource.ReadIfExists(f.env, vxlanfilter.AddressesFile)
	if err != nil {
		return err
	}
	return errors.Join(f.syncFamily(ctx, vxlanfilter.IPv4, string(listed), now),
		f.syncFamily(ctx, vxlanfilter.IPv6, string(listed), now))
}

func (f *Follower) syncFamily(ctx context.Context, family vxlanfilter.Family, listed string, now time.Time) error {
	addresses, err := family.PublicPeers(f.env)
	if err != nil {
		return err
	}
	for line := range strings.Lines(listed) {
		if a, err := netip.ParseAddr(strings.TrimSpace(line)); err == nil && vxlanfilter.FamilyOf(a) == family {
			addresses = append(addresses, a)
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	addresses = slices.Compact(addresses)

	last, known := f.loaded[family]
	changed := !known || !slices.Equal(last.addresses, addresses)
	if !changed && now.Sub(last.at) < reloadInterval {
		return nil
	}

	elements := elementCommands(family, addresses)
	if changed {
		err := f.env.Files.Write(family.ElementsFile(), resource.Attributes{Mode: 0o644}, strings.NewReader(elements))
		if err != nil {
			return err
		}
	}
	if err := f.load(ctx, family, elements); err != nil {
		return fmt.Errorf("updating the nftables table %s: %w", family.Table(), err)
	}
	f.loaded[family] = update{addresses: addresses, at: now}
	return nil
}

// elementCommands returns the nft commands that add addresses to a family's set.
func elementCommands(family vxlanfilter.Family, addresses []netip.Addr) string {
	if len(addresses) == 0 {
		return "# No node has a public address in this IP family.\n"
	}
	return fmt.Sprintf("add element %s %s {\n%s\n}\n", family.Table(), vxlanfilter.Set,
		strings.Join(words.Strings(addresses), ",\n"))
}

// load replaces the elements of a family's set in one transaction. It does nothing if the table is not loaded, because
// the filter's unit then reads the elements from their file.
func (f *Follower) load(ctx context.Context, family vxlanfilter.Family, elements string) error {
	tables, err := f.env.Output(ctx, f.nft, "list", "tables")
	if err != nil || !slices.Contains(strings.Split(tables, "\n"), "table "+family.Table()) {
		return err
	}

	commands := fmt.Sprintf("flush set %s %s\n%s", family.Table(), vxlanfilter.Set, elements)
	out, err := f.env.Exec.Run(ctx,
		resource.Command{Name: f.nft, Args: []string{"-f", "-"}, Stdin: strings.NewReader(commands)})
	if err == nil && out.Code != 0 {
		err = fmt.Errorf("nft failed with exit code %d: %.500s", out.Code, out.Stderr)
	}
	return err
}
