package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Server is what a member says at one of the addresses of an etcd that somebody else looks after.
type Server struct {
	// URL that it was asked at: "https://etcd1.example.com:2379".
	URL string `json:"url"`
	// Unhealthy is why it does not answer what only a member can that has a quorum with it; empty if it does.
	Unhealthy string `json:"unwell,omitempty"`
	// Cluster, ID and Leader are random numbers in hexadecimal form, of the cluster of etcd, the member, and the one
	// that leads; empty if that is not known.
	Cluster string `json:"cluster,omitempty"`
	ID      string `json:"id,omitempty"`
	Leader  string `json:"leader,omitempty"`
	// Version of etcd that it runs: "3.7.3".
	Version string `json:"version,omitempty"`
	// Size of its database, and how large that may become, in bytes; Quota is 0 before etcd 3.6, which does not say.
	Size  int64 `json:"size,omitempty"`
	Quota int64 `json:"quota,omitempty"`
	// Alarms are those that are raised, of any member: "NOSPACE", "CORRUPT".
	Alarms []string `json:"alarms,omitempty"`
	// Holds is how much is stored whose name begins as was asked; only said of one that is healthy.
	Holds int64 `json:"holds,omitempty"`
}

// AskServer asks a member for how it is, and how much is stored below a prefix ("/registry").
func AskServer(ctx context.Context, config *tls.Config, at, prefix string) Server {
	s := Server{URL: at}
	if err := connected(config, at, func(c *grpc.ClientConn) error { return s.ask(ctx, c, prefix) }); err != nil {
		s.Unhealthy = err.Error()
	}
	return s
}

func (s *Server) ask(ctx context.Context, c *grpc.ClientConn, prefix string) error {
	said, err := ask(ctx, pb.NewMaintenanceClient(c).Status, &pb.StatusRequest{})
	switch {
	case errors.Is(err, errDenied): // some versions want the role root for it, which API servers do without
	case err != nil:
		return err
	default:
		s.is(said.Header)
		s.Version, s.Size, s.Quota, s.Alarms = said.Version, said.DbSize, said.DbSizeQuota, alarms(said.Errors)
		if said.Leader != 0 {
			s.Leader = hex(said.Leader)
		}
	}
	// It is linearizable: only a member answers it that has a quorum with it.
	stored, err := read(ctx, pb.NewKVClient(c).Range, &pb.RangeRequest{Key: []byte(prefix + "/"),
		RangeEnd: []byte(prefix + "0"), CountOnly: true})
	if err != nil {
		return err
	}
	s.is(stored.Header)
	s.Holds = stored.Count
	// API servers keep how far they have compacted beside all prefixes. Who may not read it, most likely may not write
	// it, and the database would grow until it is full.
	if _, err := read(ctx, pb.NewKVClient(c).Range, &pb.RangeRequest{Key: []byte(compactKey),
		CountOnly: true}); err != nil {
		return fmt.Errorf("%s: %w", compactKey, err)
	}
	return nil
}

// is notes who answers.
func (s *Server) is(by *pb.ResponseHeader) {
	s.Cluster, s.ID = hex(by.GetClusterId()), hex(by.GetMemberId())
}

// compactKey is where API servers say how far they have compacted (compactRevKey in pkg/storage/etcd3/compact.go of
// k8s.io/apiserver v0.37).
const compactKey = "compact_rev_key"

// Apart says of which clusters of etcd some servers are, if those that say so are not all of one: their URLs, cluster
// by cluster.
func Apart(servers []Server) [][]string {
	var clusters []string
	var all [][]string
	for _, s := range servers {
		if s.Cluster == "" {
			continue
		}
		at := slices.Index(clusters, s.Cluster)
		if at < 0 {
			at, clusters, all = len(clusters), append(clusters, s.Cluster), append(all, nil)
		}
		all[at] = append(all[at], s.URL)
	}
	if len(all) < 2 {
		return nil
	}
	return all
}
