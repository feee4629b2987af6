// Package ssh connects to hosts the way the user's own ssh does, with the existing keys, agent, known hosts and
// configuration. Its errors state what failed and how to fix it.
//
// The package knows hosts only as addresses. It knows nothing about clusters or about what runs on the hosts.
package ssh
