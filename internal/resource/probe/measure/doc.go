// Package measure probes a machine and its network: disk latency, ports in use, DNS servers, reachability and MTU, and
// address conflicts. It leaves nothing behind. It knows nothing about clusters and does not judge the results.
//
// Most probes exist only on Linux. The types of their results are portable, because the workstation reads them.
package measure

// Local measures the host on which the program runs.
type Local struct{ *Datagrams }
