package measure

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Listener is a port that is in use.
type Listener struct {
	Network string     `json:"network"` // "tcp" or "udp"
	Address netip.Addr `json:"address"` // 0.0.0.0 or :: for all addresses
	Port    uint16     `json:"port"`
	// Process and PID identify the owning process ("haproxy"). They are empty for kernel sockets, such as VXLAN's.
	Process string `json:"process,omitempty"`
	PID     int    `json:"pid,omitempty"`
}

// Listeners returns all ports in use on the machine.
func (Local) Listeners() ([]Listener, error) {
	const proc = "/proc"
	var sockets []socket
	for _, table := range []string{"tcp", "tcp6", "udp", "udp6"} {
		f, err := os.Open(filepath.Join(proc, "net", table))
		if errors.Is(err, fs.ErrNotExist) {
			continue // IPv6 is disabled
		}
		if err != nil {
			return nil, err
		}

		found, err := parseSockets(f, strings.TrimSuffix(table, "6"))
		_ = f.Close()
		if err != nil {
			return nil, fmt.Errorf("%s/net/%s: %w", proc, table, err)
		}
		sockets = append(sockets, found...)
	}

	// Scan the processes after the sockets. In the other order, a socket that is opened in between would have no owner.
	owners, err := socketOwners(proc)
	if err != nil {
		return nil, err
	}

	var list []Listener
	for _, s := range sockets {
		if o, ok := owners[s.inode]; ok {
			s.Process = o.name
			s.PID = o.pid
		}
		list = append(list, s.Listener)
	}
	return list, nil
}

type socket struct {
	Listener
	inode string
}

// Socket states in /proc/net (Linux's include/net/tcp_states.h): a listening TCP socket and an unconnected UDP socket.
const (
	listening = "0A"
	noPeer    = "07"
)

// parseSockets returns the listening TCP sockets or the unconnected UDP sockets of a table in /proc/net
// (Documentation/networking/proc_net_tcp.rst).
func parseSockets(r io.Reader, network string) ([]socket, error) {
	var list []socket
	lines := bufio.NewScanner(r)
	lines.Scan() // skip the header
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		if len(fields) < 10 {
			continue
		}
		localEndpoint := fields[1]
		state := fields[3]
		inode := fields[9]
		if (network == "tcp" && state != listening) || (network == "udp" && state != noPeer) {
			continue
		}
		address, port, err := parseEndpoint(localEndpoint)
		if err != nil {
			return nil, err
		}
		listener := Listener{Network: network, Address: address, Port: port}
		list = append(list, socket{Listener: listener, inode: inode})
	}
	return list, lines.Err()
}

// parseEndpoint parses an address and port such as "0100007F:1F90". The address consists of 4-byte words in native byte
// order.
func parseEndpoint(s string) (netip.Addr, uint16, error) {
	host, port, _ := strings.Cut(s, ":")
	b, err := hex.DecodeString(host)
	if err != nil || (len(b) != 4 && len(b) != 16) {
		return netip.Addr{}, 0, fmt.Errorf("invalid address in %q", s)
	}
	// The kernel prints each word as a number. Storing that number in native byte order restores the original bytes.
	for i := 0; i < len(b); i += 4 {
		binary.NativeEndian.PutUint32(b[i:], binary.BigEndian.Uint32(b[i:]))
	}

	n, err := strconv.ParseUint(port, 16, 16)
	if err != nil {
		return netip.Addr{}, 0, fmt.Errorf("invalid port in %q", s)
	}
	a, _ := netip.AddrFromSlice(b)
	return a.Unmap(), uint16(n), nil
}

type process struct {
	name string
	pid  int
}

// socketOwners maps socket inodes to their processes. It ignores processes that exit during the scan.
func socketOwners(proc string) (map[string]process, error) {
	entries, err := os.ReadDir(proc)
	if err != nil {
		return nil, err
	}

	owners := map[string]process{}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue // not a process
		}

		name, inodes := processSockets(filepath.Join(proc, e.Name()))
		for _, inode := range inodes {
			// For a shared socket, the lowest PID is usually the owner, and the other processes inherited it.
			if owner, taken := owners[inode]; !taken || pid < owner.pid {
				owners[inode] = process{name: name, pid: pid}
			}
		}
	}
	return owners, nil
}

// processSockets returns the name of the process whose directory in /proc is dir, and the inodes of its sockets. It
// returns nothing if the process has no sockets or has exited.
func processSockets(dir string) (name string, inodes []string) {
	fds, err := os.ReadDir(filepath.Join(dir, "fd"))
	if err != nil {
		return "", nil
	}

	for _, fd := range fds {
		target, err := os.Readlink(filepath.Join(dir, "fd", fd.Name()))
		inode, isSocket := strings.CutPrefix(target, "socket:[")
		if err != nil || !isSocket {
			continue
		}

		if name == "" {
			comm, err := os.ReadFile(filepath.Join(dir, "comm"))
			if err != nil {
				break
			}
			name = strings.TrimSpace(string(comm))
		}
		inodes = append(inodes, strings.TrimSuffix(inode, "]"))
	}
	return name, inodes
}
