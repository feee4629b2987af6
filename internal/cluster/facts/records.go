package facts

// RecordState is the result of reading a file in which Kubewright records state on a host. Package records lists these
// files, and says what damage means for each.
type RecordState string

// The states. The other facts of a host describe only its intact records, so they do not tell the last two states from
// the first.
const (
	RecordAbsent  RecordState = ""
	RecordIntact  RecordState = "intact"
	RecordDamaged RecordState = "damaged" // empty, truncated, invalid or unreadable
	RecordNewer   RecordState = "newer"   // in a format of a later release
)
