package etcdtest

import (
	"encoding/binary"
	"hash/crc32"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
)

// SegmentPath is the path of a member's first log segment within its data directory.
const SegmentPath = "member/wal/0000000000000000-0000000000000000.wal"

// Segment returns the first log segment of a member, with entries of the given indexes. The IDs are hexadecimal.
func Segment(member, cluster string, indexes ...uint64) string {
	appendVarint := func(b []byte, field protowire.Number, v uint64) []byte {
		return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
	}
	parseID := func(s string) uint64 {
		n, err := strconv.ParseUint(s, 16, 64)
		if err != nil {
			panic(err)
		}
		return n
	}

	var segment []byte
	var sum uint32
	// write appends a walpb.Record (1: type, 2: running checksum, 3: data), padded to a multiple of 8 bytes. The frame
	// before it holds its length, and in the top byte the length of the padding.
	write := func(kind uint64, data []byte) {
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), data)
		record := appendVarint(appendVarint(nil, 1, kind), 2, uint64(sum))
		record = protowire.AppendBytes(protowire.AppendTag(record, 3, protowire.BytesType), data)
		frame := uint64(len(record))
		padding := -len(record) & 7
		if padding > 0 {
			frame |= uint64(0x80|padding) << 56
		}
		segment = append(binary.LittleEndian.AppendUint64(segment, frame), record...)
		segment = append(segment, make([]byte, padding)...)
	}

	const metadataRecord, entryRecord, crcRecord = 1, 2, 4
	write(crcRecord, nil)
	write(metadataRecord, appendVarint(appendVarint(nil, 1, parseID(member)), 2, parseID(cluster)))
	for _, index := range indexes {
		write(entryRecord, appendVarint(nil, 3, index)) // field 3 of raftpb.Entry is the index
	}
	return string(append(segment, make([]byte, 64)...)) // etcd preallocates segments with zeros
}
