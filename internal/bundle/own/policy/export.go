package policy

// Main runs the enforcer within kubewright.
func Main() {
	version = "built into kubewright"
	main()
}
