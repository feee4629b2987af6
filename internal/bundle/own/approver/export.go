package approver

import "embed"

// Source is what "bundle build" compiles as a program of its own.
//
//go:embed approver.go client.go inventory.go main.go refuse.go
var Source embed.FS

// Main runs the approver within kubewright.
func Main() {
	version = "built into kubewright"
	main()
}
