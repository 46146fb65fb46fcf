package capped

import (
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bufbuild/protocompile"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/emptypb"
)

const (
	protoFolder = "../../../crates/core/proto/proto"
	// The lease of many keys.
	leaseID = 7
)

// flood is what the clients of one method send.
type flood struct {
	// The requests as JSON. They take turns.
	requests []string
	// Whether a request or a response is large, so that the flood has to last.
	isHeavy bool
}

// floods returns the flood of each method, for data of a scale.
func floods(s *capped, scale int) map[string]flood {
	text := func(plain string) string { return `"` + base64.StdEncoding.EncodeToString([]byte(plain)) + `"` }
	keys := func(prefix string) string {
		return fmt.Sprintf(`"key":%s,"range_end":%s`, text(prefix+"/"), text(prefix+"0"))
	}
	heavy := func(requests ...string) flood { return flood{requests, true} }
	light := func(requests ...string) flood { return flood{requests, false} }
	value, name := text(strings.Repeat("v", 10_000*scale)), `"name":`+text("name")
	large, many, one := keys("large"), keys("many"), `"key":`+text("one/0000000")
	ranges := []string{"{" + large + "}", "{" + many + "}", "{" + one + "}", "{" + many + `,"sort_target":"MOD"}`}
	get := func(keys string) string {
		return strings.Repeat(`{"request_range":{`+keys+`}},`, 15) + `{"request_range":{` + keys + `}}`
	}
	put := `{"request_put":{"key":` + text("put") + `}},`
	span := `{"span":{` + many + `}`
	user, role := `{"name":"user"}`, `{"role":"role"}`
	leader := `{"leader":{` + name + `,"key":` + text("name/7") + `,"lease":7}`
	all := map[string]flood{
		"KV/Range":       heavy(ranges...),
		"KV/RangeStream": heavy(ranges...),
		"KV/Put":         heavy(`{"key":` + text("put") + `,"value":` + value + `,"prev_kv":true}`),
		"KV/DeleteRange": heavy("{" + keys("doomed") + `,"prev_kv":true}`),
		"KV/Txn":         heavy(`{"success":[`+get(large)+`]}`, `{"success":[`+put+get(large)+`]}`, `{"success":[`+get(one)+`]}`, `{"success":[`+put+get(one)+`]}`),
		"KV/Compact":     light(`{"revision":1,"physical":true}`),
		"Watch/Watch": heavy(`{"create_request":{`+large+`,"start_revision":1,"prev_kv":true}}`, `{"progress_request":{}}`,
			`{"create_request":{`+one+`,"start_revision":1,"fragment":true}}`, `{"create_request":{"key":`+value+`}}`, `{"cancel_request":{"watch_id":1}}`),

		"Lease/LeaseGrant":      light(`{"TTL":2}`),
		"Lease/LeaseRevoke":     light(`{"ID":1}`),
		"Lease/LeaseKeepAlive":  heavy(`{"ID":7}`),
		"Lease/LeaseTimeToLive": heavy(`{"ID":7,"keys":true}`),
		"Lease/LeaseLeases":     heavy(`{}`),

		"Cluster/MemberAdd":     light(`{"peerURLs":["` + s.PeerURL() + `"],"isLearner":true}`),
		"Maintenance/Hash":      heavy(`{}`),
		"Maintenance/HashKV":    heavy(`{}`),
		"Maintenance/Snapshot":  heavy(`{}`),
		"Maintenance/Downgrade": light(`{"action":"VALIDATE","version":"3.6"}`),

		"Auth/Authenticate":         light(`{"name":"user","password":"wrong"}`),
		"Auth/UserAdd":              light(`{"name":"user","password":"secret"}`),
		"Auth/UserChangePassword":   light(`{"name":"user","password":"secret"}`),
		"Auth/UserGet":              light(user),
		"Auth/UserGrantRole":        light(`{"user":"user","role":"role"}`),
		"Auth/UserRevokeRole":       light(`{"name":"user","role":"role"}`),
		"Auth/RoleAdd":              light(`{"name":"role"}`),
		"Auth/RoleGet":              heavy(role),
		"Auth/RoleGrantPermission":  light(`{"name":"role","perm":{` + one + `}}`),
		"Auth/RoleRevokePermission": light(`{"role":"role",` + one + `}`),

		"Lock/Lock":         light("{" + name + "}"),
		"Lock/Unlock":       light(`{"key":` + text("name/1") + `}`),
		"Election/Campaign": heavy("{" + name + `,"value":` + value + `}`),
		"Election/Proclaim": light(leader + `,"value":` + value + `}`),
		"Election/Leader":   heavy(`{"name":` + text("one") + `}`),
		"Election/Observe":  heavy(`{"name":` + text("one") + `}`),
		"Election/Resign":   light(leader + `}`),

		"Browse/Children": heavy(span + `}`),
		"Browse/Outline":  heavy(span + `}`),
		"Browse/Search":   heavy(span + `,"pattern":"\\w{3}","regex":true}`),
		"Browse/History":  light(`{"span":{` + one + `}}`),
		"Browse/Changes":  heavy(span + `}`),
		"Browse/Read":     heavy(span + `,"keys":[` + strings.Repeat(text("many/0000000")+",", 999) + text("many/0000000") + `]}`),
		"Browse/Decode":   light(`{"value":` + value + `}`),
	}
	// Neither their requests nor their responses grow with the data, or they are rejected before they could
	// change the cluster.
	for method := range strings.FieldsSeq(`
		Cluster/MemberRemove Cluster/MemberUpdate Cluster/MemberList Cluster/MemberPromote
		Maintenance/Alarm Maintenance/Status Maintenance/Defragment Maintenance/MoveLeader
		Auth/AuthEnable Auth/AuthDisable Auth/AuthStatus Auth/UserList Auth/UserDelete Auth/RoleList Auth/RoleDelete
		Health/Check Health/List Health/Watch Insight/Top Insight/Slow Browse/Timeline
		Overview/Members Overview/MoveLeader Overview/JoinToken Overview/ReplaceMember Overview/Promote
		Overview/Caller Overview/Logout`) {
		all[method] = light(`{}`)
	}
	return all
}

// methods returns all methods in the .proto files that the server is built from.
func methods(t *testing.T) (all []protoreflect.MethodDescriptor) {
	paths, err := filepath.Glob(protoFolder + "/*.proto")
	ok(t)(nil, err)
	for at, path := range paths {
		paths[at] = filepath.Base(path)
	}
	sources := &protocompile.SourceResolver{ImportPaths: []string{protoFolder}}
	files, err := (&protocompile.Compiler{Resolver: protocompile.WithStandardImports(sources)}).Compile(t.Context(), paths...)
	ok(t)(nil, err)
	for _, file := range files {
		for i := range file.Services().Len() {
			of := file.Services().Get(i).Methods()
			for k := range of.Len() {
				all = append(all, of.Get(k))
			}
		}
	}
	if len(all) == 0 {
		t.Fatalf("%s has no methods", protoFolder)
	}
	return all
}

// jsonPath returns the path of a method for calls with JSON, or "".
func jsonPath(method protoreflect.MethodDescriptor) (path string) {
	method.Options().ProtoReflect().Range(func(option protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if option.FullName() == "json.path" {
			path = value.String()
		}
		return true
	})
	return path
}

// TestEveryMethodUnread calls each method at full speed without reading, with gRPC and with JSON, while another
// client writes and reads.
func TestEveryMethodUnread(t *testing.T) {
	all := methods(t)
	for _, scale := range []int{1, 10} {
		t.Run(fmt.Sprintf("size x%d", scale), func(t *testing.T) {
			s := start(t)
			prepare(t, s, scale)
			known := floods(s, scale)
			for _, method := range all {
				name := fmt.Sprintf("%s/%s", method.Parent().Name(), method.Name())
				passed := t.Run(name, func(t *testing.T) {
					flood, isKnown := known[name]
					if !isKnown {
						t.Fatal("add its most costly requests to floods")
					}
					s.rest(t)
					flood.run(t, s, method)
				})
				if !passed && s.peakBytes() == 0 {
					return
				}
			}
		})
	}
}

// prepare writes the data that the floods ask for.
func prepare(t *testing.T, s *capped, scale int) {
	leases, auth := pb.NewLeaseClient(s.connection), pb.NewAuthClient(s.connection)
	each(t, 1_000*scale, func(ctx context.Context, n int) (any, error) {
		return leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: int64(leaseID + n), TTL: 3600})
	})
	fill(t, s.kv, "large/", 500, 10_000*scale, 0)
	fill(t, s.kv, "doomed/", 500, 10_000*scale, 0)
	fill(t, s.kv, "many/", 3_000*scale, 100, leaseID)
	fill(t, s.kv, "one/", 1, 100_000*scale, 0)
	ok(t)(auth.RoleAdd(within(t), &pb.AuthRoleAddRequest{Name: "role"}))
	ok(t)(auth.UserAdd(within(t), &pb.AuthUserAddRequest{Name: "user", Password: "secret"}))
	each(t, 200*scale, func(ctx context.Context, n int) (any, error) {
		permission := &authpb.Permission{Key: fmt.Appendf(nil, "%0200d", n)}
		return auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: "role", Perm: permission})
	})
}

func (f flood) run(t *testing.T, s *capped, method protoreflect.MethodDescriptor) {
	// The calls of each of the four gRPC connections, the JSON connections, and how long they last at most.
	calls, sockets, most := 100, 10, 200*time.Millisecond
	if f.isHeavy {
		calls, sockets, most = 400, 100, 600*time.Millisecond
	}
	if method.IsStreamingClient() {
		calls, sockets = 4, 8
	}
	var messages []proto.Message
	for _, request := range f.requests {
		message := dynamicpb.NewMessage(method.Input())
		ok(t)(nil, protojson.Unmarshal([]byte(request), message))
		// Encoded once, so that the server is slower than its clients.
		encoded, err := proto.Marshal(message)
		ok(t)(nil, err)
		ready := &emptypb.Empty{}
		ready.ProtoReflect().SetUnknown(encoded)
		messages = append(messages, ready)
	}
	var senders sync.WaitGroup
	t.Cleanup(senders.Wait)
	for _, connection := range []*grpc.ClientConn{s.stalled(t), s.stalled(t), s.deaf(t), s.deaf(t)} {
		senders.Go(func() { sendCalls(t.Context(), connection, method, messages, calls) })
	}
	for n := range sockets {
		if path := jsonPath(method); path != "" {
			socket, err := net.Dial("tcp", s.Address())
			ok(t)(nil, err)
			context.AfterFunc(t.Context(), func() { socket.Close() })
			senders.Go(func() { sendJSON(socket, path, method.IsStreamingClient(), f.requests, n) })
		}
	}
	s.settle(most)
	ok(t)(s.kv.Put(within(t), &pb.PutRequest{Key: []byte("reader")}))
	ok(t)(s.kv.Range(within(t), under("one/")))
	t.Logf("peak so far: %d MB", s.peakBytes()/1e6)
}

// sendCalls starts calls. Where the client streams, it sends until the context ends.
func sendCalls(ctx context.Context, connection *grpc.ClientConn, method protoreflect.MethodDescriptor, messages []proto.Message, calls int) {
	path := fmt.Sprintf("/%s/%s", method.Parent().FullName(), method.Name())
	description := &grpc.StreamDesc{ServerStreams: true, ClientStreams: method.IsStreamingClient()}
	var senders sync.WaitGroup
	defer senders.Wait()
	for n := range calls {
		stream, err := connection.NewStream(ctx, description, path)
		if err != nil {
			return
		}
		senders.Go(func() {
			for k := n; stream.SendMsg(messages[k%len(messages)]) == nil && description.ClientStreams; k++ {
			}
		})
	}
}

// sendJSON sends requests over HTTP/1.1 until the socket is closed: as a stream, or in a pipeline of calls.
func sendJSON(socket net.Conn, path string, isStream bool, requests []string, first int) {
	head := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: %s\r\n", path, socket.RemoteAddr())
	var round []byte
	for n := first; n%len(requests) != first%len(requests) || len(round) < 4096; n++ {
		if request := requests[n%len(requests)]; isStream {
			round = fmt.Appendf(round, "%x\r\n%s\r\n", len(request), request)
		} else {
			round = fmt.Appendf(round, "%sContent-Length: %d\r\n\r\n%s", head, len(request), request)
		}
	}
	var err error
	if isStream {
		_, err = fmt.Fprint(socket, head, "Transfer-Encoding: chunked\r\n\r\n")
	}
	for err == nil {
		_, err = socket.Write(round)
	}
}
