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

// lookUp queries the DNS server that s is connected to for a name's IPv4 or IPv6 addresses.
func lookUp(s *os.File, name string, ipv6 bool) error {
	of, err := dnsmessage.NewName(name)
	if err != nil {
		return fmt.Errorf("querying %q: %w", name, err)
	}

	kind := dnsmessage.TypeA
	if ipv6 {
		kind = dnsmessage.TypeAAAA
	}
	var id [2]byte
	_, _ = rand.Read(id[:]) // never fails
	m := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: binary.BigEndian.Uint16(id[:]), RecursionDesired: true},
		Questions: []dnsmessage.Question{{Name: of, Type: kind, Class: dnsmessage.ClassINET}},
	}

	question, err := m.Pack()
	if err != nil {
		return fmt.Errorf("querying %q: %w", name, err)
	}
	if _, err := s.Write(question); err != nil {
		return err
	}

	b := make([]byte, maxAnswer)
	for {
		n, err := s.Read(b)
		if err != nil {
			return err
		}

		var answer dnsmessage.Message
		if answer.Unpack(b[:n]) != nil || !answer.Response || answer.ID != m.ID {
			continue // an unrelated or stale response
		}
		if slices.ContainsFunc(answer.Answers, func(r dnsmessage.Resource) bool { return r.Header.Type == kind }) {
			return nil
		}
		said := strings.TrimPrefix(answer.RCode.String(), "RCode")
		return &obstacleError{NoName, fmt.Sprintf("the DNS server returned %s and no address", said)}
	}
}
