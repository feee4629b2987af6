// Package protocol defines what an agent and its client exchange. It is separate from the client, so that the agent
// links no SSH client.
//
// The protocol is gRPC with JSON messages. A client only talks to the agent that it was built with, identified by its
// digest, so the Go types here are the only schema. Blobs are sent as raw bytes.
package protocol

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// ServiceName is the name of the gRPC service.
const ServiceName = "kubewright.Agent"

// MaxMessage is the maximum message size in bytes. Observations can be large, because they include the text of files
// that differ.
const MaxMessage = 64 << 20

// The client sends a heartbeat every BeatEvery. An agent that receives nothing for BeatTimeout finishes its current
// resource and exits.
const (
	BeatEvery   = 5 * time.Second
	BeatTimeout = 20 * time.Second
)

// Holder identifies the run that holds a lock.
type Holder struct {
	// Run is the run's ID.
	Run string `json:"run"`
	// Who is the user, and From is the workstation.
	Who  string `json:"who"`
	From string `json:"from"`
	// Since is the time at which the holder started.
	Since time.Time `json:"since"`
	// Doing is the run's command, for example "apply prod".
	Doing string `json:"doing"`
}

// Operator returns the user and the workstation, as in "alice@laptop".
func (h Holder) Operator() string { return h.Who + "@" + h.From }

func (h Holder) String() string {
	return fmt.Sprintf("%s on %s, since %s: %s (run %s)", h.Who, h.From, h.Since.Format(time.RFC3339), h.Doing, h.Run)
}

// HelloRequest asks for the host's facts.
type HelloRequest struct {
	// Skipped sets resource.Env.Skipped for the rest of the session.
	Skipped []string `json:"skipped,omitempty"`
	// Operator names the person who runs the command, for the audit log of the Kubernetes API.
	Operator string `json:"operator,omitempty"`
}

// HelloReply holds the host's facts.
type HelloReply struct {
	Facts facts.Host `json:"facts"`
	// NodePassword carries Facts.Registry.NodePassword.
	NodePassword string `json:"nodePassword,omitempty"`
}

// StepSpec is an encoded step.
type StepSpec struct {
	Name      string             `json:"name"`
	Resources []resource.Encoded `json:"resources"`
	Ensures   []resource.Encoded `json:"ensures,omitempty"`
}

// ObserveRequest lists all steps of the host.
type ObserveRequest struct {
	Steps []StepSpec `json:"steps"`
}

// ObserveReply describes how the host differs from the steps.
type ObserveReply struct {
	Observation resource.Observation `json:"observation"`
}

// ApplyRequest holds the step to apply.
type ApplyRequest struct {
	Step StepSpec `json:"step"`
}

// RemoveRequest lists the resources to undo, in order.
type RemoveRequest struct {
	Resources []resource.ID `json:"resources"`
	// All removes all resources and the agent's own records.
	All bool `json:"all,omitempty"`
	// EtcdData permits the deletion of etcd data without proof that its member is gone.
	EtcdData bool `json:"etcdData,omitempty"`
}

// Progress reports the agent's progress on one resource of a step.
type Progress struct {
	Resource resource.ID `json:"resource"`
	// Phase is Begin, At or End.
	Phase Phase `json:"phase"`
	// Changed reports, in the End phase, whether the resource was modified.
	Changed bool   `json:"changed,omitempty"`
	Message string `json:"message,omitempty"`
}

// Phase is the stage of the work on a resource.
type Phase string

// The phases.
const (
	Begin Phase = "begin"
	At    Phase = "at"
	Warn  Phase = "warn"
	End   Phase = "end"
)

// CheckRequest lists the probes to run.
type CheckRequest struct {
	Probes []resource.Encoded `json:"probes"`
}

// CheckReply gives the reason for each failing probe.
type CheckReply struct {
	Unhealthy condition.Set `json:"unwell,omitempty"`
	// Hopeless lists the probes whose failure cannot be fixed by waiting.
	Hopeless []string `json:"hopeless,omitempty"`
}

// SessionUp is a session message from the client to the agent. Every message, even an empty one, counts as a heartbeat.
type SessionUp struct {
	Lock *Holder `json:"lock,omitempty"`
	// Unlock releases the lock.
	Unlock bool `json:"unlock,omitempty"`
	// Finish tells the agent to start no further resource.
	Finish bool `json:"finish,omitempty"`
	// Question numbers Lock and Unlock requests, so that a late reply is not mistaken for the reply to a newer request.
	Question int `json:"question,omitempty"`
	// Given answers an Ask.
	Given *KeyReply `json:"given,omitempty"`
	// Cached answers the Need with this number: the blob is in the agent's cache.
	Cached int `json:"cached,omitempty"`
}

// KeyRequest is the agent's request for a certificate or a secret, which only the client can provide.
type KeyRequest struct {
	// Number identifies the request, and is repeated in the reply.
	Number int `json:"number"`
	// Of is the resource that needs it. The client decides what that resource may receive.
	Of resource.ID `json:"of"`
	// Request is a certificate signing request in PEM form.
	Request []byte `json:"request,omitempty"`
	// Secret is the name of the requested secret.
	Secret string `json:"secret,omitempty"`
}

// KeyReply holds the requested certificate or secret, or the reason why it is unavailable.
type KeyReply struct {
	Number  int    `json:"number"`
	Content []byte `json:"content,omitempty"`
	Failed  string `json:"failed,omitempty"`
}

// LookRequest lists the reports to collect.
type LookRequest struct {
	Reports []resource.Encoded `json:"reports"`
}

// LookReply holds the collected reports.
type LookReply struct {
	Found resource.Found `json:"found"`
}

// CertifyRequest asks for a user certificate.
type CertifyRequest struct {
	Certificate kubeapi.UserCertificate `json:"certificate"`
}

// CertifyReply holds the signed certificate.
type CertifyReply struct {
	// Certificate is in PEM form.
	Certificate []byte `json:"certificate"`
}

// DeleteTokenRequest names a bootstrap token to delete.
type DeleteTokenRequest struct {
	Token kubeapi.TokenDeletion `json:"token"`
}

// DeleteTokenReply confirms that the token no longer exists.
type DeleteTokenReply struct{}

// JoinRequest asks for a bootstrap token.
type JoinRequest struct {
	Token kubeapi.JoinToken `json:"token"`
}

// JoinReply holds the new token.
type JoinReply struct {
	Made kubeapi.MadeToken `json:"made"`
}

// SharedRequest asks for the files that control plane nodes share.
type SharedRequest struct{}

// SharedReply holds the shared files.
type SharedReply struct {
	// Files holds the contents by path.
	Files map[string][]byte `json:"files,omitempty"`
}

// SessionDown is a session message from the agent to the client.
type SessionDown struct {
	// Answer is the Question number of the request that this message answers. An answer to Lock without Busy or
	// Failed means that this run holds the lock.
	Answer int `json:"answer,omitempty"`
	// Busy answers Lock with the run that holds the lock.
	Busy *Holder `json:"busy,omitempty"`
	// Failed answers Lock with the error that prevented locking.
	Failed string `json:"failed,omitempty"`
	// Need requests the blob with this digest. The client sends it in a Put call tagged with Number,
	// or fills the agent's cache and answers with Cached.
	Need   string `json:"need,omitempty"`
	Number int    `json:"number,omitempty"`
	// Ask requests a certificate or a secret.
	Ask *KeyRequest `json:"ask,omitempty"`
}

// Chunk is a piece of a blob.
type Chunk struct {
	// Data is the payload to send. If it comes from Pool, it is returned there after sending.
	Data *[]byte
	Pool mem.BufferPool
	// Received is the received payload. Its memory belongs to gRPC, and is released when it has been read.
	Received *mem.Reader
	// Failed is the error that ended the blob early.
	Failed string
}

// PutReply ends the transfer of a blob.
type PutReply struct{}

// NumberKey is the metadata key that carries the request number of a Put call.
const NumberKey = "number"

// The first byte of a chunk gives its type.
const (
	dataChunk   = 0
	failedChunk = 1
)

// Codec encodes chunks as raw bytes and all other messages as JSON.
type Codec struct{}

func (Codec) Name() string { return "kubewright" }

func (Codec) Marshal(v any) (mem.BufferSlice, error) {
	if c, ok := v.(*Chunk); ok {
		if c.Failed != "" {
			return mem.BufferSlice{mem.SliceBuffer{failedChunk}, mem.SliceBuffer(c.Failed)}, nil
		}
		return mem.BufferSlice{mem.SliceBuffer{dataChunk}, mem.NewBuffer(c.Data, c.Pool)}, nil
	}
	b, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	return mem.BufferSlice{mem.SliceBuffer(b)}, nil
}

// Unmarshal decodes a Chunk from raw bytes, and any other message from JSON. The first byte of a chunk tells whether
// the rest is data, which is not copied, or the text of an error.
func (Codec) Unmarshal(data mem.BufferSlice, v any) error {
	c, ok := v.(*Chunk)
	if !ok {
		return json.Unmarshal(data.Materialize(), v)
	}

	r := data.Reader()
	kind, err := r.ReadByte()
	if err != nil {
		return errors.New("received an empty blob chunk")
	}
	if kind != failedChunk {
		c.Received = r
		return nil
	}

	why, err := io.ReadAll(r)
	c.Failed = string(why)
	return err
}

// Service lists the calls that an agent serves.
type Service interface {
	Hello(ctx context.Context, r *HelloRequest) (*HelloReply, error)
	Observe(ctx context.Context, r *ObserveRequest) (*ObserveReply, error)
	Check(ctx context.Context, r *CheckRequest) (*CheckReply, error)
	Shared(ctx context.Context, r *SharedRequest) (*SharedReply, error)
	Look(ctx context.Context, r *LookRequest) (*LookReply, error)
	Certify(ctx context.Context, r *CertifyRequest) (*CertifyReply, error)
	Join(ctx context.Context, r *JoinRequest) (*JoinReply, error)
	DeleteToken(ctx context.Context, r *DeleteTokenRequest) (*DeleteTokenReply, error)
	Exec(ctx context.Context, r *ExecRequest) (*ExecReply, error)
	Listen(ctx context.Context, r *ListenRequest) (*ListenReply, error)
	Fetch(ctx context.Context, r *FetchRequest) (*CacheReply, error)
	ReadHistory(ctx context.Context, r *ReadHistoryRequest) (*ReadHistoryReply, error)
	WriteHistory(ctx context.Context, r *WriteHistoryRequest) (*WriteHistoryReply, error)
	RecordActions(ctx context.Context, r *RecordActionsRequest) (*RecordActionsReply, error)
	Apply(r *ApplyRequest, s grpc.ServerStream) error
	Remove(r *RemoveRequest, s grpc.ServerStream) error
	Backup(r *BackupRequest, s grpc.ServerStream) error
	BackupFile(r *BackupFileRequest, s grpc.ServerStream) error
	Recover(s grpc.ServerStream) error
	Session(s grpc.ServerStream) error
	Put(s grpc.ServerStream) error
	Upload(s grpc.ServerStream) error
	Tunnel(s grpc.ServerStream) error
}

// unary describes a call with one request and one reply.
func unary[Request, Reply any](name string, call func(Service, context.Context, *Request) (*Reply,
	error)) grpc.MethodDesc {
	return grpc.MethodDesc{MethodName: name, Handler: func(srv any, ctx context.Context, decode func(any) error,
		_ grpc.UnaryServerInterceptor) (any, error) {
		r := new(Request)
		if err := decode(r); err != nil {
			return nil, err
		}
		return call(srv.(Service), ctx, r)
	}}
}

// streamed describes a call with one request and a stream of replies.
func streamed[Request any](name string, call func(Service, *Request, grpc.ServerStream) error) grpc.StreamDesc {
	return grpc.StreamDesc{StreamName: name, ServerStreams: true, Handler: func(srv any, s grpc.ServerStream) error {
		r := new(Request)
		if err := s.RecvMsg(r); err != nil {
			return err
		}
		return call(srv.(Service), r, s)
	}}
}

// Description returns the gRPC service description.
func Description() *grpc.ServiceDesc {
	return &grpc.ServiceDesc{
		ServiceName: ServiceName,
		HandlerType: (*Service)(nil),
		Methods: []grpc.MethodDesc{
			unary("Hello", Service.Hello), unary("Observe", Service.Observe), unary("Check", Service.Check),
			unary("Shared", Service.Shared), unary("Listen", Service.Listen), unary("Fetch", Service.Fetch),
			unary("Look", Service.Look), unary("Certify", Service.Certify), unary("Join", Service.Join),
			unary("ReadHistory", Service.ReadHistory), unary("WriteHistory", Service.WriteHistory),
			unary("RecordActions", Service.RecordActions), unary("Exec", Service.Exec),
			unary("DeleteToken", Service.DeleteToken),
		},
		Streams: []grpc.StreamDesc{
			streamed("Apply", Service.Apply), streamed("Remove", Service.Remove), streamed("Backup", Service.Backup),
			streamed("BackupFile", Service.BackupFile),
			{StreamName: "Recover", ServerStreams: true, ClientStreams: true,
				Handler: func(srv any, s grpc.ServerStream) error { return srv.(Service).Recover(s) }},
			{StreamName: "Session", ServerStreams: true, ClientStreams: true,
				Handler: func(srv any, s grpc.ServerStream) error { return srv.(Service).Session(s) }},
			{StreamName: "Tunnel", ServerStreams: true, ClientStreams: true,
				Handler: func(srv any, s grpc.ServerStream) error { return srv.(Service).Tunnel(s) }},
			{StreamName: "Put", ClientStreams: true, Handler: func(srv any, s grpc.ServerStream) error {
				return srv.(Service).Put(s)
			}},
			{StreamName: "Upload", ClientStreams: true, Handler: func(srv any, s grpc.ServerStream) error {
				return srv.(Service).Upload(s)
			}},
		},
	}
}
