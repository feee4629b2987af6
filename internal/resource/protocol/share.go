package protocol

import (
	"net/netip"
	"time"
)

// PeerKey is the secret with which the agents of one run authenticate each other. It is the seed of an Ed25519 key.
type PeerKey [32]byte

// Blob identifies content that hosts may pass to each other.
type Blob struct {
	Digest string `json:"digest"`
	Size   int64  `json:"size"`
}

// ListenRequest tells the agent to serve its cached blobs to other agents until its session ends.
type ListenRequest struct {
	Address netip.AddrPort `json:"address"`
	Key     PeerKey        `json:"key"`
}

// ListenReply confirms that the agent is listening.
type ListenReply struct{}

// FetchRequest tells the agent to copy a blob from another agent into its cache.
type FetchRequest struct {
	Blob Blob           `json:"blob"`
	From netip.AddrPort `json:"from"`
	Key  PeerKey        `json:"key"`
	// The transfer fails unless MinBytes, or the rest of the blob, arrive in every Window.
	MinBytes int64         `json:"minBytes"`
	Window   time.Duration `json:"window"`
}

// Fault is the reason why a blob was not cached.
type Fault string

// The faults.
const (
	// Unreachable means that no connection to the other agent was established.
	Unreachable Fault = "unreachable"
	// BadTransfer means that the content did not arrive, arrived too slowly, or was wrong.
	BadTransfer Fault = "bad transfer"
	// NotStored means that the receiving host could not store the content.
	NotStored Fault = "not stored"
)

// CacheReply is the result of a Fetch or an Upload. Fault is empty if the blob is verified and cached.
type CacheReply struct {
	Fault   Fault  `json:"fault,omitempty"`
	Message string `json:"message,omitempty"`
}
