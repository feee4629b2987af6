package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
)

// askBIRD returns the routes that belong on the tunnel, and whether they are complete.
func askBIRD(socket string) (routes, bool, error) {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return nil, false, err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
		return nil, false, err
	}
	return query(conn, conn)
}

// query asks for the status both before and after the routes: a graceful restart may end, or a shutdown begin, while
// they are listed. The filter is in component.yaml.
func query(w io.Writer, r io.Reader) (want routes, complete bool, err error) {
	lines := bufio.NewScanner(r)
	if _, err := readReply(lines); err != nil { // the greeting
		return nil, false, err
	}
	var replies [3][]string
	for i, command := range []string{"show status", "show route filter calico_tunnel_routes primary all", "show status"} {
		if _, err := fmt.Fprintln(w, command); err != nil {
			return nil, false, err
		}
		if replies[i], err = readReply(lines); err != nil {
			return nil, false, fmt.Errorf("%s: %w", command, err)
		}
	}
	want, err = parseRoutes(replies[1])
	return want, settled(replies[0]) && settled(replies[2]), err
}

// lastLine ends a reply. Other lines start with a code and "-", or with a space. Codes from 8000 on are errors.
var lastLine = regexp.MustCompile(`^[0-9]{4} `)

func readReply(lines *bufio.Scanner) ([]string, error) {
	var reply []string
	for lines.Scan() {
		line := lines.Text()
		reply = append(reply, line)
		if !lastLine.MatchString(line) {
			continue
		}
		if line[0] >= '8' {
			return nil, fmt.Errorf("BIRD answers %q", line)
		}
		return reply, nil
	}
	return nil, cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
}

// settled says that BIRD is not shutting down, not reconfiguring, and not in a graceful restart (code 0024).
func settled(status []string) bool {
	return slices.Contains(status, "0013 Daemon is up and running") &&
		!slices.ContainsFunc(status, func(line string) bool { return strings.HasPrefix(line, "0024") })
}

// parseRoutes takes the BGP next hop of each route, which is the other node. Its "via" may be a router.
func parseRoutes(reply []string) (routes, error) {
	found := routes{}
	var to netip.Prefix
	for _, line := range reply {
		var err error
		if route, ok := strings.CutPrefix(line, "1007-"); ok {
			destination, _, _ := strings.Cut(route, " ")
			to, err = netip.ParsePrefix(destination)
		} else if _, hop, ok := strings.Cut(line, "\tBGP.next_hop: "); ok {
			found[to], err = netip.ParseAddr(hop)
		}
		if err != nil {
			return nil, fmt.Errorf("unexpected line %q: %w", line, err)
		}
	}
	return found, nil
}
