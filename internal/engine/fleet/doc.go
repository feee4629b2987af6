// Package fleet manages the connections to the agents on the hosts of a cluster, and the locks that they hold.
package fleet
