package flannel

import "embed"

// Source is what "bundle build" compiles as a command of the program cni.
//
//go:embed delegate.go main.go subnet.go
var Source embed.FS

// Main runs the plugin within kubewright.
func Main() { main() }
