// Package etcd asks members of etcd how they are, and changes which there are. It speaks gRPC with them, as API servers
// do, by etcd's own messages; etcd's own client would make this program larger by several megabytes for a few
// questions. It knows nothing of machines or what a cluster is made of, and reads no files.
package etcd

import (
	"context"
	"crypto/tls"
	"slices"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// Status is what a member says of itself and the others.
type Status struct {
	// ID is its random number in hexadecimal form, as etcdctl shows it.
	ID string `json:"id"`
	// Version of etcd that it runs: "3.7.3".
	Version string `json:"version"`
	// Leader is the ID of the member that leads, as it knows; empty if none does, as it is without a quorum.
	Leader string `json:"leader,omitempty"`
	// Learner says that it does not vote yet.
	Learner bool `json:"learner,omitempty"`
	// Size of its database, and how large that may become, in bytes; Quota is 0 before etcd 3.6, which does not say.
	Size  int64 `json:"size"`
	Quota int64 `json:"quota,omitempty"`
	// InUse is how much of Size a defragmentation would keep.
	InUse int64 `json:"inUse,omitempty"`
	// Alarms are those that are raised, of any member: "NOSPACE", "CORRUPT".
	Alarms []string `json:"alarms,omitempty"`
	// Members are all, as it knows them, itself among them; none of a learner, which refuses to say.
	Members []Member `json:"members"`
	// Unhealthy is why it does not answer what only a member can that has a quorum with it; empty if it does.
	Unhealthy string `json:"unwell,omitempty"`
}

// Member is one as another knows it.
type Member struct {
	ID string `json:"id"`
	// Name is empty until it was started once.
	Name    string `json:"name,omitempty"`
	Learner bool   `json:"learner,omitempty"`
	// PeerURLs are where others reach it; ClientURLs are where clients do, none until it was started once.
	PeerURLs   []string `json:"peerURLs,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
}

// Ask asks the member at a URL ("https://127.0.0.1:2379"). It fails if that does not even say who it is.
func Ask(ctx context.Context, config *tls.Config, member string) (s Status, err error) {
	err = connected(config, member, func(c *grpc.ClientConn) error {
		// first, since it lasts until an election is over: before, the last leader is named, or none
		why := unhealthy(ctx, c)
		said, err := ask(ctx, pb.NewMaintenanceClient(c).Status, &pb.StatusRequest{})
		if err != nil {
			return err
		}
		s = Status{
			ID: hex(said.Header.MemberId), Version: said.Version, Learner: said.IsLearner,
			Size: said.DbSize, InUse: said.DbSizeInUse, Quota: said.DbSizeQuota, Alarms: alarms(said.Errors),
		}
		if said.Leader != 0 {
			s.Leader = hex(said.Leader)
		}
		if s.Learner {
			return nil // it may not answer the other questions (ErrGRPCNotSupportedForLearner), and has not to
		}
		s.Unhealthy = why
		// Not linearizable: it also answers without a quorum.
		if s.Members, err = list(ctx, c, false); err != nil {
			s = Status{}
		}
		return err
	})
	return s, err
}

func hex(id uint64) string { return strconv.FormatUint(id, 16) }

// alarms finds them among the errors of a status: "memberID:12345 alarm:NOSPACE " (AlarmMember.String).
func alarms(errors []string) []string {
	var list []string
	for _, e := range errors {
		_, name, found := strings.Cut(e, "alarm:")
		if name = strings.TrimSpace(name); found && !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	slices.Sort(list)
	return list
}

// Unhealthy is why a member does not answer what it can only with a quorum; nothing if it does. Alarms are told apart.
func Unhealthy(ctx context.Context, config *tls.Config, member string) string {
	var why string
	if err := connected(config, member, func(c *grpc.ClientConn) error {
		why = unhealthy(ctx, c)
		return nil
	}); err != nil {
		return err.Error()
	}
	return why
}

// unhealthy has a member read what most agree on, as etcd's own /health does (checkAPI in
// server/etcdserver/api/etcdhttp/health.go of etcd v3.7). One that knows no leader says so at once.
func unhealthy(ctx context.Context, c *grpc.ClientConn) string {
	led := metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	if _, err := read(led, pb.NewKVClient(c).Range, &pb.RangeRequest{Key: []byte("health"),
		CountOnly: true}); err != nil {
		return err.Error()
	}
	return ""
}
