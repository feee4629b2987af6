package main

import (
	"bytes"
	"encoding/json"
	"log"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	beaconInterval = 250 * time.Millisecond
	// beaconSize exceeds the MTU, so datagrams arrive only if packets of the largest size do.
	beaconSize = 2000
	// noticeablePause is the length from which pauses are logged, so that they can be matched with their cause.
	noticeablePause = 3 * time.Second
)

// reception describes the datagrams of one IP family since the last request.
type reception struct {
	Count int
	// LongestPause includes the time since the last datagram.
	LongestPause time.Duration
	last         time.Time
}

// listener records the datagrams that arrive.
type listener struct {
	mu         sync.Mutex
	ipv4, ipv6 reception
}

// beacon sends a text to UDP addresses forever. It also receives on a port, and reports the arrivals over HTTP there.
func beacon(port, text string, to []string) error {
	c, err := net.ListenPacket("udp", ":"+port)
	if err != nil {
		return err
	}
	var l listener
	l.reset()
	go l.receive(c)
	go send(bytes.Repeat([]byte(text), beaconSize/len(text)), to)
	return http.ListenAndServe(":"+port, &l)
}

// send uses a new socket for each datagram, so that no stale entry of connection tracking diverts it.
func send(payload []byte, to []string) {
	last := time.Now()
	for range time.Tick(beaconInterval) {
		if pause := time.Since(last); pause > noticeablePause {
			log.Printf("sent nothing for %.1fs, for lack of CPU time", pause.Seconds())
		}
		last = time.Now()

		for _, address := range to {
			if c, err := net.Dial("udp", address); err == nil { // the receiver counts the failures
				_, _ = c.Write(payload)
				_ = c.Close()
			}
		}
	}
}

func (l *listener) receive(c net.PacketConn) {
	buffer := make([]byte, beaconSize)
	for {
		_, from, err := c.ReadFrom(buffer)
		if err != nil {
			log.Fatal(err)
		}

		l.mu.Lock()
		r := &l.ipv6
		if from.(*net.UDPAddr).IP.To4() != nil {
			r = &l.ipv4
		}
		r.Count++
		r.endPause()
		l.mu.Unlock()
	}
}

func (r *reception) endPause() {
	pause := time.Since(r.last)
	if pause > noticeablePause {
		log.Printf("received nothing for %.1fs", pause.Seconds())
	}
	r.LongestPause = max(r.LongestPause, pause)
	r.last = time.Now()
}

func (l *listener) reset() {
	l.ipv4 = reception{last: time.Now()}
	l.ipv6 = reception{last: time.Now()}
}

// ServeHTTP responds with the receptions of IPv4 and IPv6, and starts new ones.
func (l *listener) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ipv4.endPause()
	l.ipv6.endPause()
	_ = json.NewEncoder(w).Encode([]reception{l.ipv4, l.ipv6}) // fails only if the client disconnected
	l.reset()
}
