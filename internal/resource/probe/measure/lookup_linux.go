package measure

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
)

// maxAnswer is the maximum size in bytes of a DNS response over UDP without EDNS (RFC 1035).
const maxAnswer = 512

// lookUp queries the DNS server that conn is connected to for a name's IPv4 or IPv6 addresses. It returns nil if the
// response has an address, and an obstacleError if it has none. The caller must set a deadline on conn.
func lookUp(conn *os.File, name string, ipv6 bool) error {
	dnsName, err := dnsmessage.NewName(name)
	if err != nil {
		return fmt.Errorf("querying %q: %w", name, err)
	}

	kind := dnsmessage.TypeA
	if ipv6 {
		kind = dnsmessage.TypeAAAA
	}
	var id [2]byte
	_, _ = rand.Read(id[:]) // never fails
	query := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: binary.BigEndian.Uint16(id[:]), RecursionDesired: true},
		Questions: []dnsmessage.Question{{Name: dnsName, Type: kind, Class: dnsmessage.ClassINET}},
	}

	packed, err := query.Pack()
	if err != nil {
		return fmt.Errorf("querying %q: %w", name, err)
	}
	if _, err := conn.Write(packed); err != nil {
		return err
	}

	buffer := make([]byte, maxAnswer)
	for {
		n, err := conn.Read(buffer)
		if err != nil {
			return err
		}

		var answer dnsmessage.Message
		if answer.Unpack(buffer[:n]) != nil || !answer.Response || answer.ID != query.ID {
			continue // an unrelated or stale response
		}
		if slices.ContainsFunc(answer.Answers, func(r dnsmessage.Resource) bool { return r.Header.Type == kind }) {
			return nil
		}
		responseCode := strings.TrimPrefix(answer.RCode.String(), "RCode")
		return &obstacleError{obstacle: NoName,
			why: fmt.Sprintf("the DNS server returned %s and no address", responseCode)}
	}
}
