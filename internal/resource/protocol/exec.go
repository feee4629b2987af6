package protocol

import "time"

// ExecRequest asks the agent to run a user's command. The command is killed when the call or the session ends.
type ExecRequest struct {
	// Cluster is the name in the cluster file. A host of another cluster refuses the request.
	Cluster string `json:"cluster"`
	// Command is one shell script, or a program and its arguments.
	Command []string      `json:"command"`
	Timeout time.Duration `json:"timeout"`
	// Keep is the number of bytes to return from the end of each output stream.
	Keep int `json:"keep"`
}

// ExecReply holds the result of a command. Code is not set after a timeout.
type ExecReply struct {
	Code     int        `json:"code"`
	TimedOut bool       `json:"timedOut,omitempty"`
	Stdout   ExecOutput `json:"stdout"`
	Stderr   ExecOutput `json:"stderr"`
}

// ExecOutput holds the end of an output stream, and the size and SHA-256 digest of the whole stream.
type ExecOutput struct {
	Tail   []byte   `json:"tail,omitempty"`
	Size   int64    `json:"size"`
	Digest [32]byte `json:"digest"`
}
