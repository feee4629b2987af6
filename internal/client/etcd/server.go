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

// Server is the status of one endpoint of an external etcd.
type Server struct {
	// URL is the queried endpoint: "https://etcd1.example.com:2379".
	URL string `json:"url"`
	// Unhealthy is the reason why a read that needs quorum failed. It is empty if the read succeeded.
	Unhealthy string `json:"unwell,omitempty"`
	// Cluster, ID and Leader are the hexadecimal IDs of the etcd cluster, the member and the leader. Each is empty if
	// it is unknown.
	Cluster string `json:"cluster,omitempty"`
	ID      string `json:"id,omitempty"`
	Leader  string `json:"leader,omitempty"`
	// Version is the member's etcd version: "3.7.3".
	Version string `json:"version,omitempty"`
	// Size is the database size and Quota is its limit, in bytes. Quota is 0 before etcd 3.6, which does not report it.
	Size  int64 `json:"size,omitempty"`
	Quota int64 `json:"quota,omitempty"`
	// Alarms lists the active alarms of all members: "NOSPACE", "CORRUPT".
	Alarms []string `json:"alarms,omitempty"`
	// Holds is the number of keys below the queried prefix. It is valid only for a healthy member.
	Holds int64 `json:"holds,omitempty"`
}

// QueryServer returns a member's status and the number of keys below a prefix ("/registry").
func QueryServer(ctx context.Context, config *tls.Config, at, prefix string) Server {
	s := Server{URL: at}
	err := withConnection(config, at, func(c *grpc.ClientConn) error { return s.query(ctx, c, prefix) })
	if err != nil {
		s.Unhealthy = err.Error()
	}
	return s
}

// query fills in s from the member's status, and counts the keys below prefix. It returns an error if an API server
// could not use the member.
func (s *Server) query(ctx context.Context, c *grpc.ClientConn, prefix string) error {
	response, err := call(ctx, pb.NewMaintenanceClient(c).Status, &pb.StatusRequest{})
	switch {
	case errors.Is(err, errDenied): // some versions require the root role for this, which API servers do not need
	case err != nil:
		return err
	default:
		s.setIdentity(response.Header)
		s.Version = response.Version
		s.Size = response.DbSize
		s.Quota = response.DbSizeQuota
		s.Alarms = alarms(response.Errors)
		if response.Leader != 0 {
			s.Leader = hex(response.Leader)
		}
	}

	// This read is linearizable, so it succeeds only with quorum.
	// "0" is the character after "/", so the range covers all keys below the prefix.
	stored, err := read(ctx, pb.NewKVClient(c).Range, &pb.RangeRequest{Key: []byte(prefix + "/"),
		RangeEnd: []byte(prefix + "0"), CountOnly: true})
	if err != nil {
		return err
	}
	s.setIdentity(stored.Header)
	s.Holds = stored.Count

	// API servers store their compaction progress outside every prefix. A user who cannot read that key most likely
	// cannot write it either, and the database would then grow until it is full.
	if _, err := read(ctx, pb.NewKVClient(c).Range, &pb.RangeRequest{Key: []byte(compactKey),
		CountOnly: true}); err != nil {
		return fmt.Errorf("%s: %w", compactKey, err)
	}
	return nil
}

// setIdentity records the cluster and member IDs from a response.
func (s *Server) setIdentity(by *pb.ResponseHeader) {
	s.Cluster, s.ID = hex(by.GetClusterId()), hex(by.GetMemberId())
}

// compactKey is the key in which API servers store their compaction progress (compactRevKey in
// pkg/storage/etcd3/compact.go, k8s.io/apiserver v0.37).
const compactKey = "compact_rev_key"

// DistinctClusters groups the servers' URLs by etcd cluster ID. It returns nil unless they belong to more than one
// cluster. Servers with an unknown cluster ID are ignored.
func DistinctClusters(servers []Server) [][]string {
	var clusterIDs []string
	var urlsByCluster [][]string
	for _, s := range servers {
		if s.Cluster == "" {
			continue
		}
		i := slices.Index(clusterIDs, s.Cluster)
		if i < 0 {
			i = len(clusterIDs)
			clusterIDs = append(clusterIDs, s.Cluster)
			urlsByCluster = append(urlsByCluster, nil)
		}
		urlsByCluster[i] = append(urlsByCluster[i], s.URL)
	}

	if len(urlsByCluster) < 2 {
		return nil
	}
	return urlsByCluster
}
