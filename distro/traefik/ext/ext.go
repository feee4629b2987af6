// Package ext replaces a module that Traefik imports but does not publish. Other products use that module to add fields
// to Traefik's dynamic configuration; Traefik itself adds none.
package ext

// HTTP is embedded in the HTTP configuration.
type HTTP struct{}

// Router is embedded in the configuration of an HTTP router.
type Router struct{}
