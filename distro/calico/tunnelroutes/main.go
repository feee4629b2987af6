// Command tunnel-routes installs the routes of Calico's IPIP pools: "BLOCK via NEXT_HOP dev tunl0 onlink". Calico's
// fork of BIRD does that itself; Debian's BIRD cannot. BIRD still decides which routes there are.
//
// The routes stay when it exits, so that a restart of the Pod interrupts no traffic.
package main

import (
	"errors"
	"fmt"
	"log"
	"net/netip"
	"time"
)

// routes are next hops by destination.
type routes map[netip.Prefix]netip.Addr

func main() {
	log.SetPrefix("tunnel-routes: ")
	last := ""
	for range time.Tick(time.Second) {
		err := reconcile("/var/run/calico/bird.ctl")
		if err != nil && err.Error() != last {
			log.Printf("%v; retrying", err)
		}
		last = fmt.Sprint(err)
	}
}

func reconcile(socket string) error {
	t, up, err := findTunnel()
	if err != nil || !up { // Felix brings it up when there is an IPIP pool
		return err
	}
	want, complete, err := askBIRD(socket)
	if err != nil {
		return fmt.Errorf("asking BIRD for routes: %w", err)
	}
	have, err := t.routes()
	if err != nil {
		return err
	}
	set, remove := changes(have, want, complete)
	var errs []error
	for to, via := range set {
		errs = append(errs, t.set(to, via))
	}
	for to, via := range remove {
		errs = append(errs, t.remove(to, via))
	}
	return errors.Join(errs...)
}

// changes turn the kernel's routes into BIRD's. Nothing is removed unless BIRD's are complete.
func changes(have, want routes, complete bool) (set, remove routes) {
	set, remove = routes{}, routes{}
	for to, via := range want {
		if have[to] != via {
			set[to] = via
		}
	}
	for to, via := range have {
		if _, wanted := want[to]; complete && !wanted {
			remove[to] = via
		}
	}
	return set, remove
}
