package pulltest

// URLs returns the loopback URLs of all servers that a pull contacts, so that a test can forward them to a machine.
func (u *Upstream) URLs() []string { return []string{u.URL, u.objects} }
