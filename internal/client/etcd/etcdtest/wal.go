package etcdtest

import (
	"encoding/binary"
	"hash/crc32"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
)

// SegmentPath is the path of a member's first log segment within its data directory.
const SegmentPath = "member/wal/0000000000000000-0000000000000000.wal"

// Segment returns the content of the first file of a member's write-ahead log, with one raft entry for each index.
// member and cluster are hexadecimal IDs.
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
	// write appends a walpb.Record, padded to a multiple of 8 bytes. A 64-bit frame precedes the record. It holds the
	// record's length and, if there is padding, a flag bit and the padding's length in its top byte.
	write := func(kind uint64, data []byte) {
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), data)
		const typeField, crcField, dataField = 1, 2, 3 // field numbers in walpb.Record
		record := appendVarint(nil, typeField, kind)
		record = appendVarint(record, crcField, uint64(sum))
		record = protowire.AppendBytes(protowire.AppendTag(record, dataField, protowire.BytesType), data)

		frame := uint64(len(record))
		padding := -len(record) & 7 // the distance to the next multiple of 8
		if padding > 0 {
			frame |= uint64(0x80|padding) << 56
		}
		segment = append(binary.LittleEndian.AppendUint64(segment, frame), record...)
		segment = append(segment, make([]byte, padding)...)
	}

	const metadataRecord, entryRecord, crcRecord = 1, 2, 4
	write(crcRecord, nil)

	const memberField, clusterField = 1, 2 // field numbers in etcdserverpb.Metadata
	metadata := appendVarint(nil, memberField, parseID(member))
	metadata = appendVarint(metadata, clusterField, parseID(cluster))
	write(metadataRecord, metadata)

	const indexField = 3 // field number in raftpb.Entry
	for _, index := range indexes {
		write(entryRecord, appendVarint(nil, indexField, index))
	}
	return string(append(segment, make([]byte, 64)...)) // etcd preallocates segments with zeros
}
