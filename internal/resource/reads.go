package resource

// Reads reports whether r is triggered by the resource id even though TriggeredBy may not list it. For example, a
// drop-in that is being removed no longer belongs to any step.
func Reads(r Resource, id ID) bool {
	reader, ok := r.(interface{ Reads(ID) bool })
	return ok && reader.Reads(id)
}
