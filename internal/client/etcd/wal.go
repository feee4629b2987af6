package etcd

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"regexp"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
)

// This file decodes etcd's write-ahead log (server/storage/wal of v3.7), which identifies a member that cannot start.
// Importing etcd's own decoder would pull in the whole server.

// Record types, from server/storage/wal/wal.go.
const (
	metadataRecord = 1
	entryRecord    = 2
	crcRecord      = 4
	snapshotRecord = 5
)

// maxRecord limits the memory that a damaged length field can claim. Requests are at most 1.5 MiB by default.
const maxRecord = 64 << 20

// Owner identifies the member that wrote a log, and its cluster. Both IDs are hexadecimal.
type Owner struct{ Member, Cluster string }

// segmentName matches "SEQUENCE-INDEX.wal", where INDEX is that of the segment's first entry.
var segmentName = regexp.MustCompile(`^[0-9a-f]{16}-([0-9a-f]{16})\.wal$`)

// NewestSegment returns the newest log segment among sorted file names, or "" if there is none.
func NewestSegment(names []string) string {
	for _, name := range slices.Backward(names) {
		if segmentName.MatchString(name) {
			return name
		}
	}
	return ""
}

// ReadOwner returns the member and the cluster that wrote a segment of etcd's write-ahead log. It reads the metadata
// record with which every segment begins.
func ReadOwner(segment io.Reader) (Owner, error) {
	d := walDecoder{in: segment}
	for {
		kind, data, err := d.next()
		if err != nil {
			return Owner{}, fmt.Errorf("reading the log's metadata: %w", err)
		}
		if kind != metadataRecord {
			continue
		}

		m, err := parseMessage(data)
		if err != nil {
			return Owner{}, err
		}
		const memberField, clusterField = 1, 2 // field numbers in etcdserverpb.Metadata
		if m.numbers[memberField] == 0 || m.numbers[clusterField] == 0 {
			return Owner{}, errors.New("the log's metadata names no member or no cluster")
		}
		return Owner{Member: hex(m.numbers[memberField]), Cluster: hex(m.numbers[clusterField])}, nil
	}
}

// ReadLastIndex returns the index at which a member's raft log ends, given its newest segment and that file's name.
func ReadLastIndex(name string, segment io.Reader) (uint64, error) {
	parts := segmentName.FindStringSubmatch(name)
	if parts == nil {
		return 0, fmt.Errorf("%q is not the name of a log segment", name)
	}
	firstIndex, err := strconv.ParseUint(parts[1], 16, 64)
	if err != nil {
		return 0, err
	}

	lastIndex := max(firstIndex, 1) - 1 // without entries in this segment, the log ends just before it
	d := walDecoder{in: bufio.NewReader(segment)}
	for {
		kind, data, err := d.next()
		if errors.Is(err, io.EOF) {
			return lastIndex, nil
		}
		if err != nil {
			return 0, err
		}
		if kind != entryRecord && kind != snapshotRecord {
			continue
		}

		m, err := parseMessage(data)
		if err != nil {
			return 0, err
		}
		const entryIndexField, snapshotIndexField = 3, 1 // field numbers in raftpb.Entry and walpb.Snapshot
		if kind == entryRecord {
			lastIndex = m.numbers[entryIndexField] // a lower index overwrites the entries after it
		} else {
			lastIndex = max(lastIndex, m.numbers[snapshotIndexField])
		}
	}
}

// walDecoder reads the records of one segment and verifies their running checksum.
type walDecoder struct {
	in  io.Reader
	crc uint32
}

// next returns the next record, or io.EOF at the end of the file or of its preallocated zeros.
func (d *walDecoder) next() (kind uint64, data []byte, err error) {
	// Each record follows a 64-bit frame: its size in the low 56 bits, and the length of its padding in the next 3.
	var frame uint64
	if err := binary.Read(d.in, binary.LittleEndian, &frame); err != nil {
		return 0, nil, err
	}
	size := frame & (1<<56 - 1)
	padding := frame >> 56 & 7
	if frame == 0 {
		return 0, nil, io.EOF
	}
	if size > maxRecord {
		return 0, nil, fmt.Errorf("a log record claims %d bytes", size)
	}

	raw := make([]byte, size+padding)
	if _, err := io.ReadFull(d.in, raw); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF // the frame announced a record, so this is not a clean end
		}
		return 0, nil, err
	}

	m, err := parseMessage(raw[:size])
	if err != nil {
		return 0, nil, err
	}
	const typeField, crcField = 1, 2 // field numbers in walpb.Record
	kind = m.numbers[typeField]
	sum := uint32(m.numbers[crcField])
	if kind == crcRecord { // continues the checksum of the previous segment
		d.crc = sum
	}

	d.crc = crc32.Update(d.crc, crc32.MakeTable(crc32.Castagnoli), m.bytes)
	if d.crc != sum {
		return 0, nil, errors.New("a log record has a wrong checksum")
	}
	return kind, m.bytes, nil
}

// message holds the first integer fields of a protobuf message by field number, and its last bytes field.
type message struct {
	numbers [4]uint64
	bytes   []byte
}

// parseMessage decodes a protobuf message without its schema. It keeps the integer fields with low field numbers and
// the last bytes field, and skips all others.
func parseMessage(raw []byte) (message, error) {
	var m message
	for len(raw) > 0 {
		field, wireType, length := protowire.ConsumeField(raw)
		if length < 0 {
			return m, fmt.Errorf("a log record is damaged: %w", protowire.ParseError(length))
		}
		_, _, tagLength := protowire.ConsumeTag(raw)
		switch {
		case wireType == protowire.VarintType && int(field) < len(m.numbers):
			m.numbers[field], _ = protowire.ConsumeVarint(raw[tagLength:])
		case wireType == protowire.BytesType:
			m.bytes, _ = protowire.ConsumeBytes(raw[tagLength:])
		}
		raw = raw[length:]
	}
	return m, nil
}

// rollbackPanic matches the panic of a member whose log ends before an entry that it once acknowledged (commitTo in
// log.go of go.etcd.io/raft/v3). A leader never asks a member to commit more than the member has acknowledged.
var rollbackPanic = regexp.MustCompile(`^panic: tocommit\(\d+\) is out of range \[lastIndex\((\d+)\)\]`)

// RollbackPanic reports whether etcd's output ends in a panic over lost log entries, and where the log ended then.
func RollbackPanic(output []string) (lastIndex uint64, found bool) {
	for _, line := range slices.Backward(output) {
		if parts := rollbackPanic.FindStringSubmatch(line); parts != nil {
			index, err := strconv.ParseUint(parts[1], 10, 64)
			return index, err == nil
		}
	}
	return 0, false
}
