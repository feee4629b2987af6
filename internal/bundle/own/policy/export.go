package policy

import "embed"

// Source holds the files that "bundle build" compiles as a separate program.
//
//go:embed api.go attachments.go connection.go enforcer.go hold.go kuberouter.go main.go nft.go
//go:embed normalize.go peers.go view.go
var Source embed.FS

// Main runs the enforcer within kubewright.
func Main() {
	version = "built into kubewright"
	main()
}
