package metrics

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	trace "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"tenet.test/interop/server"
)

// receiver collects spans, as an OpenTelemetry collector does.
type receiver struct {
	collector.UnimplementedTraceServiceServer
	lock     sync.Mutex
	service  string
	tenant   []string
	received []*trace.Span
}

func (r *receiver) Export(ctx context.Context, request *collector.ExportTraceServiceRequest) (*collector.ExportTraceServiceResponse, error) {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.tenant = metadata.ValueFromIncomingContext(ctx, "tenant")
	for _, resource := range request.ResourceSpans {
		for _, attribute := range resource.Resource.Attributes {
			if attribute.Key == "service.name" {
				r.service = attribute.Value.GetStringValue()
			}
		}
		for _, scope := range resource.ScopeSpans {
			r.received = append(r.received, scope.Spans...)
		}
	}
	return &collector.ExportTraceServiceResponse{}, nil
}

const (
	traceID  = "4bf92f3577b34da6a3ce929d0e0e4736"
	clientID = "00f067aa0ba902b7"
)

// tracedBy starts a server that sends its spans to a collector.
func tracedBy(t *testing.T, binary string, spans collector.TraceServiceServer, flags ...string) *server.Server {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	serving := grpc.NewServer()
	collector.RegisterTraceServiceServer(serving, spans)
	go serving.Serve(listener)
	t.Cleanup(serving.Stop)
	flags = append(flags, "--enable-distributed-tracing=true", "--distributed-tracing-address", listener.Addr().String())
	s, err := server.Start(server.Options{Binary: binary, Folder: t.TempDir(), Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop() })
	return s
}

// spansOf returns the spans of requests of one client, whose trace is sampled. A request without a
// trace, and one whose trace is not sampled, must leave none.
func spansOf(t *testing.T, binary string) []string {
	t.Helper()
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "tenant=a%20b")
	began, spans := uint64(time.Now().UnixNano()), &receiver{}
	s := tracedBy(t, binary, spans, "--distributed-tracing-service-name", "store")
	kv := pb.NewKVClient(server.RawOf(t, s))
	put := &pb.PutRequest{Key: []byte(strings.Repeat("key", 100)), Value: []byte("secret")}
	within := func(flags string) context.Context {
		return metadata.AppendToOutgoingContext(t.Context(), "traceparent", "00-"+traceID+"-"+clientID+"-"+flags)
	}
	for _, ctx := range []context.Context{t.Context(), within("00"), within("01")} {
		if _, err := kv.Put(ctx, put); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := kv.Range(within("01"), &pb.RangeRequest{Key: []byte("key"), Limit: 3}); err != nil {
		t.Fatal(err)
	}
	// At the end, what is left is sent.
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(100 * time.Millisecond)
	spans.lock.Lock()
	defer spans.lock.Unlock()
	if spans.service != "store" || !slices.Equal(spans.tenant, []string{"a b"}) {
		t.Errorf("the service is %q, and the header %q", spans.service, spans.tenant)
	}
	names := map[string]string{clientID: "client"}
	for _, span := range spans.received {
		names[fmt.Sprintf("%x", span.SpanId)] = span.Name
	}
	var described []string
	for _, span := range spans.received {
		if got := fmt.Sprintf("%x", span.TraceId); got != traceID {
			t.Errorf("%s belongs to trace %s", span.Name, got)
		}
		times := []uint64{began, span.StartTimeUnixNano, span.EndTimeUnixNano, uint64(time.Now().UnixNano())}
		if !slices.IsSorted(times) {
			t.Errorf("%s is not within the test: %v", span.Name, times)
		}
		var attributes []string
		for _, attribute := range span.Attributes {
			value := strings.ReplaceAll(attribute.Value.String(), "  ", " ")
			attributes = append(attributes, attribute.Key+"="+value)
		}
		if strings.Contains(span.Name, "/") {
			attributes = []string{span.Kind.String(), span.Status.GetCode().String()}
		}
		slices.Sort(attributes)
		parent := names[fmt.Sprintf("%x", span.ParentSpanId)]
		described = append(described, fmt.Sprintf("%s > %s %s", parent, span.Name, attributes))
	}
	slices.Sort(described)
	return described
}

// refuser is a collector that takes nothing.
type refuser struct {
	collector.UnimplementedTraceServiceServer
}

func (refuser) Export(context.Context, *collector.ExportTraceServiceRequest) (*collector.ExportTraceServiceResponse, error) {
	return nil, status.Error(codes.Unauthenticated, "unknown tenant")
}

func TestOnlyACollectorThatRefusesSpansIsLogged(t *testing.T) {
	binary, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	for refuses, spans := range map[bool]collector.TraceServiceServer{false: &receiver{}, true: refuser{}} {
		s := tracedBy(t, binary, spans, "--distributed-tracing-sampling-rate", "1000000")
		if _, err := pb.NewKVClient(server.RawOf(t, s)).Put(t.Context(), &pb.PutRequest{Key: []byte("key")}); err != nil {
			t.Fatal(err)
		}
		if err := s.Stop(); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{"failed to send spans", "unknown tenant"} {
			if strings.Contains(s.Log(), text) != refuses {
				t.Errorf("%q, with a collector that refuses (%v):\n%s", text, refuses, s.Log())
			}
		}
	}
}

// moody is a collector that fails its first request, and rejects a span of each later one.
type moody struct {
	collector.UnimplementedTraceServiceServer
	first    error
	once     sync.Once
	requests chan *collector.ExportTraceServiceRequest
}

func (m *moody) Export(_ context.Context, request *collector.ExportTraceServiceRequest) (_ *collector.ExportTraceServiceResponse, err error) {
	m.requests <- request
	m.once.Do(func() { err = m.first })
	rejected := &collector.ExportTracePartialSuccess{RejectedSpans: 1, ErrorMessage: "span too old"}
	return &collector.ExportTraceServiceResponse{PartialSuccess: rejected}, err
}

func TestSpansAreSentAgainAsOTLPSays(t *testing.T) {
	binary, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	const delay = 2 * time.Second
	throttled, err := status.New(codes.ResourceExhausted, "slow down").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(delay)})
	if err != nil {
		t.Fatal(err)
	}
	for first, isRepeated := range map[*status.Status]bool{
		status.New(codes.Unavailable, "restarting"): true,
		throttled: true,
		status.New(codes.ResourceExhausted, "too long"): false,
		status.New(codes.InvalidArgument, "malformed"):  false,
	} {
		t.Run(first.Message(), func(t *testing.T) {
			t.Parallel()
			spans := &moody{first: first.Err(), requests: make(chan *collector.ExportTraceServiceRequest, 100)}
			s := tracedBy(t, binary, spans, "--distributed-tracing-sampling-rate", "1000000")
			kv := pb.NewKVClient(server.RawOf(t, s))
			next := func() *collector.ExportTraceServiceRequest {
				if _, err := kv.Put(t.Context(), &pb.PutRequest{Key: []byte("key")}); err != nil {
					t.Fatal(err)
				}
				return <-spans.requests
			}
			began := time.Now()
			failed, second := next(), next()
			if proto.Equal(failed, second) != isRepeated {
				t.Errorf("the request is repeated: %v", !isRepeated)
			}
			if first == throttled && time.Since(began) < delay {
				t.Error("the request is repeated before the delay that the collector has asked for")
			}
			if proto.Equal(second, next()) {
				t.Error("a request with rejected spans is repeated")
			}
			if !strings.Contains(s.Log(), "span too old") {
				t.Errorf("the rejected span is not logged:\n%s", s.Log())
			}
		})
	}
}

func TestTracesHaveTheSpansOfEtcd(t *testing.T) {
	binary, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	got, want := spansOf(t, binary), spansOf(t, os.Getenv("ETCD"))
	// Tenet also has the steps of a write.
	for _, step := range []string{"apply", "commit", "propose"} {
		want = append(want, fmt.Sprintf("put > %s []", step))
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got %s\nwant %s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
