package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// The protocol is gRPC with JSON messages. Both ends are the same binary, identified by its digest, so the Go types
// here are the only schema. Blobs are sent as raw bytes.

const service = "kubewright.Agent"

// maxMessage is the maximum message size in bytes. Observations can be large, because they include the text of files
// that differ.
const maxMessage = 64 << 20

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

func (h Holder) String() string {
	return fmt.Sprintf("%s on %s, since %s: %s (run %s)", h.Who, h.From, h.Since.Format(time.RFC3339), h.Doing, h.Run)
}

type helloRequest struct{}

type helloReply struct {
	Facts facts.Host `json:"facts"`
}

type stepSpec struct {
	Name      string             `json:"name"`
	Resources []resource.Encoded `json:"resources"`
	Ensures   []resource.Encoded `json:"ensures,omitempty"`
}

type observeRequest struct {
	Steps []stepSpec `json:"steps"`
}

type observeReply struct {
	Observation plan.Observation `json:"observation"`
}

type applyRequest struct {
	Step stepSpec `json:"step"`
}

type removeRequest struct {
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
	End   Phase = "end"
)

type checkRequest struct {
	Probes []resource.Encoded `json:"probes"`
}

type checkReply struct {
	Unhealthy map[string]string `json:"unwell,omitempty"`
	// Hopeless lists the probes whose failure cannot be fixed by waiting.
	Hopeless []string `json:"hopeless,omitempty"`
}

// sessionUp is a session message from the client to the agent. Every message, even an empty one, counts as a heartbeat.
type sessionUp struct {
	Lock *Holder `json:"lock,omitempty"`
	// Unlock releases the lock.
	Unlock bool `json:"unlock,omitempty"`
	// Finish tells the agent to start no further resource.
	Finish bool `json:"finish,omitempty"`
	// Question numbers Lock and Unlock requests, so that a late reply is not mistaken for the reply to a newer request.
	Question int `json:"question,omitempty"`
	// Given answers an Ask.
	Given *keyReply `json:"given,omitempty"`
}

// keyRequest is the agent's request for a certificate or a secret, which only the client can provide.
type keyRequest struct {
	// Number identifies the request, and is repeated in the reply.
	Number int `json:"number"`
	// Of is the resource that needs it. The client decides what that resource may receive.
	Of resource.ID `json:"of"`
	// Request is a certificate signing request in PEM form.
	Request []byte `json:"request,omitempty"`
	// Secret is the name of the requested secret.
	Secret string `json:"secret,omitempty"`
}

// keyReply holds the requested certificate or secret, or the reason why it is unavailable.
type keyReply struct {
	Number  int    `json:"number"`
	Content []byte `json:"content,omitempty"`
	Failed  string `json:"failed,omitempty"`
}

type lookRequest struct {
	Reports []resource.Encoded `json:"reports"`
}

type lookReply struct {
	Found resource.Found `json:"found"`
}

type certifyRequest struct {
	Certificate kubeapi.UserCertificate `json:"certificate"`
}

type certifyReply struct {
	// Certificate is in PEM form.
	Certificate []byte `json:"certificate"`
}

type joinRequest struct {
	Token kubeapi.JoinToken `json:"token"`
}

type joinReply struct {
	Made kubeapi.MadeToken `json:"made"`
}

type sharedRequest struct{}

type sharedReply struct {
	// Files holds the contents by path.
	Files map[string][]byte `json:"files,omitempty"`
}

// sessionDown is a session message from the agent to the client.
type sessionDown struct {
	// Answer is the Question number of the request that this message answers.
	Answer int `json:"answer,omitempty"`
	// Locked answers Lock: this run now holds the lock.
	Locked bool `json:"locked,omitempty"`
	// Busy answers Lock with the run that holds the lock.
	Busy *Holder `json:"busy,omitempty"`
	// Failed answers Lock with the error that prevented locking.
	Failed string `json:"failed,omitempty"`
	// Unlocked answers Unlock.
	Unlocked bool `json:"unlocked,omitempty"`
	// Need requests the blob with this digest. The client sends it in a Put call tagged with Number.
	Need   string `json:"need,omitempty"`
	Number int    `json:"number,omitempty"`
	// Ask requests a certificate or a secret.
	Ask *keyRequest `json:"ask,omitempty"`
}

// chunk is a piece of a blob.
type chunk struct {
	// data is the payload to send. If it comes from pool, it is returned there after sending.
	data *[]byte
	pool mem.BufferPool
	// received is the received payload. Its memory belongs to gRPC, and is released when it has been read.
	received *mem.Reader
	// failed is the error that ended the blob early.
	failed string
}

type putReply struct{}

// numberKey is the metadata key that carries the request number of a Put call.
const numberKey = "number"

// The first byte of a chunk gives its type.
const (
	dataChunk   = 0
	failedChunk = 1
)

// codec encodes chunks as raw bytes and all other messages as JSON.
type codec struct{}

func (codec) Name() string { return "kubewright" }

func (codec) Marshal(v any) (mem.BufferSlice, error) {
	if c, ok := v.(*chunk); ok {
		if c.failed != "" {
			return mem.BufferSlice{mem.SliceBuffer{failedChunk}, mem.SliceBuffer(c.failed)}, nil
		}
		return mem.BufferSlice{mem.SliceBuffer{dataChunk}, mem.NewBuffer(c.data, c.pool)}, nil
	}
	b, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	return mem.BufferSlice{mem.SliceBuffer(b)}, nil
}

func (codec) Unmarshal(data mem.BufferSlice, v any) error {
	c, ok := v.(*chunk)
	if !ok {
		return json.Unmarshal(data.Materialize(), v)
	}
	r := data.Reader()
	kind, err := r.ReadByte()
	if err != nil {
		return errors.New("received an empty blob chunk")
	}
	if kind != failedChunk {
		c.received = r
		return nil
	}
	why, err := io.ReadAll(r)
	c.failed = string(why)
	return err
}

// server lists the calls that an agent serves.
type server interface {
	hello(ctx context.Context, r *helloRequest) (*helloReply, error)
	observe(ctx context.Context, r *observeRequest) (*observeReply, error)
	check(ctx context.Context, r *checkRequest) (*checkReply, error)
	shared(ctx context.Context, r *sharedRequest) (*sharedReply, error)
	look(ctx context.Context, r *lookRequest) (*lookReply, error)
	certify(ctx context.Context, r *certifyRequest) (*certifyReply, error)
	join(ctx context.Context, r *joinRequest) (*joinReply, error)
	apply(r *applyRequest, s grpc.ServerStream) error
	remove(r *removeRequest, s grpc.ServerStream) error
	backup(r *backupRequest, s grpc.ServerStream) error
	backupFile(r *backupFileRequest, s grpc.ServerStream) error
	session(s grpc.ServerStream) error
	put(s grpc.ServerStream) error
	tunnel(s grpc.ServerStream) error
}

// unary describes a call with one request and one reply.
func unary[Request, Reply any](name string, call func(server, context.Context, *Request) (*Reply,
	error)) grpc.MethodDesc {
	return grpc.MethodDesc{MethodName: name, Handler: func(srv any, ctx context.Context, decode func(any) error,
		_ grpc.UnaryServerInterceptor) (any, error) {
		r := new(Request)
		if err := decode(r); err != nil {
			return nil, err
		}
		return call(srv.(server), ctx, r)
	}}
}

// streamed describes a call with one request and a stream of replies.
func streamed[Request any](name string, call func(server, *Request, grpc.ServerStream) error) grpc.StreamDesc {
	return grpc.StreamDesc{StreamName: name, ServerStreams: true, Handler: func(srv any, s grpc.ServerStream) error {
		r := new(Request)
		if err := s.RecvMsg(r); err != nil {
			return err
		}
		return call(srv.(server), r, s)
	}}
}

// description returns the gRPC service description.
func description() *grpc.ServiceDesc {
	return &grpc.ServiceDesc{
		ServiceName: service,
		HandlerType: (*server)(nil),
		Methods: []grpc.MethodDesc{
			unary("Hello", server.hello), unary("Observe", server.observe), unary("Check", server.check),
			unary("Shared", server.shared),
			unary("Look", server.look), unary("Certify", server.certify), unary("Join", server.join),
		},
		Streams: []grpc.StreamDesc{
			streamed("Apply", server.apply), streamed("Remove", server.remove), streamed("Backup", server.backup),
			streamed("BackupFile", server.backupFile),
			{StreamName: "Session", ServerStreams: true, ClientStreams: true,
				Handler: func(srv any, s grpc.ServerStream) error { return srv.(server).session(s) }},
			{StreamName: "Tunnel", ServerStreams: true, ClientStreams: true,
				Handler: func(srv any, s grpc.ServerStream) error { return srv.(server).tunnel(s) }},
			{StreamName: "Put", ClientStreams: true, Handler: func(srv any, s grpc.ServerStream) error {
				return srv.(server).put(s)
			}},
		},
	}
}
