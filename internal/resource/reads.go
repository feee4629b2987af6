package resource

// Reads says whether a resource is triggered by another that TriggeredBy need not name: a drop-in that is being removed
// is in no step any more.
func Reads(r Resource, id ID) bool {
	reader, ok := r.(interface{ Reads(ID) bool })
	return ok && reader.Reads(id)
}
