package v1alpha1

// Locate turns errors that were found outside a valid cluster file, such as in the files that it names, into problems
// at the lines of their fields. errs is keyed by field path, such as "manifests[0]".
func Locate(name string, content []byte, errs map[string]error) []Problem {
	d := decodeFile(name, content)
	var problems []Problem
	for field, err := range errs {
		problems = append(problems, d.problem(field, "", err.Error()))
	}
	return d.report(problems, "errors")
}
