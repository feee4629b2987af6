// Package etcd queries the status of etcd members and changes the membership. It uses etcd's gRPC messages directly,
// because etcd's client library would add several megabytes to the binary for a few requests. It knows nothing about
// hosts or cluster components, and reads no files.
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

// Status is a member's view of itself and its cluster.
type Status struct {
	// ID is the member ID in hexadecimal, as etcdctl shows it.
	ID string `json:"id"`
	// Version is the member's etcd version: "3.7.3".
	Version string `json:"version"`
	// Leader is the ID of the leader as this member sees it. It is empty if there is no leader, as when quorum is lost.
	Leader string `json:"leader,omitempty"`
	// Learner is set if the member does not vote yet.
	Learner bool `json:"learner,omitempty"`
	// Size is the database size and Quota is its limit, in bytes. Quota is 0 before etcd 3.6, which does not report it.
	Size  int64 `json:"size"`
	Quota int64 `json:"quota,omitempty"`
	// InUse is the part of Size that would remain after defragmentation.
	InUse int64 `json:"inUse,omitempty"`
	// Alarms lists the active alarms of all members: "NOSPACE", "CORRUPT".
	Alarms []string `json:"alarms,omitempty"`
	// Members lists all members that this member knows, including itself. It is empty for a learner, which rejects the
	// request.
	Members []Member `json:"members"`
	// Unhealthy is the reason why a linearizable read, which needs quorum, failed. It is empty if the read succeeded.
	Unhealthy string `json:"unwell,omitempty"`
}

// Member is an entry in the member list.
type Member struct {
	ID string `json:"id"`
	// Name is empty until the member has started once.
	Name    string `json:"name,omitempty"`
	Learner bool   `json:"learner,omitempty"`
	// PeerURLs are the member's URLs for other members. ClientURLs are its URLs for clients, and are empty until it has
	// started once.
	PeerURLs   []string `json:"peerURLs,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
}

// GetStatus queries the member at a URL ("https://127.0.0.1:2379"). It fails if the member does not even report its
// identity.
func GetStatus(ctx context.Context, config *tls.Config, member string) (s Status, err error) {
	err = withConnection(config, member, func(c *grpc.ClientConn) error {
		// Check health first, because that waits for an election to finish. Until then, the status names the old leader
		// or none.
		unhealthyReason := unhealthy(ctx, c)
		response, err := call(ctx, pb.NewMaintenanceClient(c).Status, &pb.StatusRequest{})
		if err != nil {
			return err
		}

		s = Status{
			ID: hex(response.Header.MemberId), Version: response.Version, Learner: response.IsLearner,
			Size: response.DbSize, InUse: response.DbSizeInUse, Quota: response.DbSizeQuota,
			Alarms: alarms(response.Errors),
		}

		if response.Leader != 0 {
			s.Leader = hex(response.Leader)
		}
		if s.Learner {
			return nil // a learner rejects the other requests (ErrGRPCNotSupportedForLearner)
		}
		s.Unhealthy = unhealthyReason

		const linearizable = false // the member's local view is available even without quorum
		s.Members, err = list(ctx, c, linearizable)
		if err != nil {
			s = Status{} // return no partial status
		}
		return err
	})
	return s, err
}

func hex(id uint64) string { return strconv.FormatUint(id, 16) }

// alarms extracts the alarm names from the errors in a status: "memberID:12345 alarm:NOSPACE " (AlarmMember.String).
func alarms(errors []string) []string {
	var list []string
	for _, e := range errors {
		_, name, found := strings.Cut(e, "alarm:")
		name = strings.TrimSpace(name)
		if found && !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	slices.Sort(list)
	return list
}

// Unhealthy returns the reason why a member fails a read that needs quorum, or "" if the read succeeds. It does not
// check alarms.
func Unhealthy(ctx context.Context, config *tls.Config, member string) string {
	var why string
	if err := withConnection(config, member, func(c *grpc.ClientConn) error {
		why = unhealthy(ctx, c)
		return nil
	}); err != nil {
		return err.Error()
	}
	return why
}

// unhealthy makes a linearizable read, like etcd's /health (checkAPI in server/etcdserver/api/etcdhttp/health.go, etcd
// v3.7). A member without a leader fails immediately.
func unhealthy(ctx context.Context, c *grpc.ClientConn) string {
	led := metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	if _, err := read(led, pb.NewKVClient(c).Range, &pb.RangeRequest{Key: []byte("health"),
		CountOnly: true}); err != nil {
		return err.Error()
	}
	return ""
}
