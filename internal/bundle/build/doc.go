// Package build creates bundles. It compiles node software from the upstream Go modules, collects the Debian
// packages that hosts need, and adds both to a store. It can cross-compile between amd64 and arm64 (cross.go).
//
// The directory distro/ defines what is built: a file for each Kubernetes minor version (Release), a directory for each
// component (Component) and a file for each distribution (Distribution). This package only implements the build steps.
//
// Each component is built separately and recorded in the store under a cache key, a digest of all its inputs. A
// component that has a record for its key is not rebuilt. Images and the bundle index are regenerated from the records
// on every build, which is fast and produces the same digests.
package build
