//go:build !embedagent

package embedded

const agent = ""
