package protocol

import (
	"bytes"
	"compress/gzip"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/proto"

	"tenet.test/interop/server"
)

// wire is a connection on which a test sends single frames.
type wire struct {
	*http2.Framer
	t *testing.T
}

func openWire(t *testing.T, s *server.Server, trust *tls.Config) wire {
	t.Helper()
	config := trust.Clone()
	config.NextProtos, config.ServerName = []string{"h2"}, "localhost"
	connection := tls.Client(connect(t, s.Address()), config)
	must(io.WriteString(connection, http2.ClientPreface))(t)
	w := wire{http2.NewFramer(connection, connection), t}
	w.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	check(t, w.WriteSettings())
	return w
}

// request sends the headers of a request. Further fields are given as names and values in turn.
func (w wire) request(stream uint32, ends bool, verb, path string, more ...string) {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	fields := append([]string{":method", verb, ":scheme", "https", ":authority", "localhost", ":path", path}, more...)
	for field := range slices.Chunk(fields, 2) {
		check(w.t, encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}))
	}
	check(w.t, w.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: block.Bytes(), EndStream: ends, EndHeaders: true}))
}

// untilPong pings the server, and describes the frames that come before its response.
func (w wire) untilPong() (seen []string) {
	check(w.t, w.WritePing(false, [8]byte{}))
	return w.until(func(frame http2.Frame) bool { return frame.Header().Type == http2.FramePing })
}

// response describes the frames up to the end of a stream, and those that follow at once.
func (w wire) response() []string {
	seen := w.until(func(frame http2.Frame) bool {
		head := frame.Header()
		return head.StreamID != 0 && (head.Type == http2.FrameRSTStream || head.Flags.Has(http2.FlagDataEndStream))
	})
	return append(seen, w.untilPong()...)
}

func (w wire) until(isLast func(http2.Frame) bool) (seen []string) {
	for {
		frame := must(w.ReadFrame())(w.t)
		switch frame := frame.(type) {
		case *http2.MetaHeadersFrame:
			seen = append(seen, frame.PseudoValue("status"))
		case *http2.DataFrame:
			seen = append(seen, "data")
		case *http2.RSTStreamFrame:
			seen = append(seen, "reset")
		case *http2.GoAwayFrame:
			w.t.Fatalf("the server ends the connection: %s", frame.DebugData())
		}
		if isLast(frame) {
			return slices.Compact(seen)
		}
	}
}

func TestIdleClientsMayPingOnASharedPortWithTLS(t *testing.T) {
	s, trust := secure(t)
	w := openWire(t, s, trust)
	for range 10 {
		w.untilPong()
	}
}

func TestHeadHasNoBody(t *testing.T) {
	s, trust := secure(t)
	w := openWire(t, s, trust)
	w.request(1, true, "HEAD", "/metrics")
	if seen := w.response(); !slices.Equal(seen, []string{"200"}) {
		t.Error(seen)
	}
}

// curl reports a reset after the response as an error.
func TestAnEarlyErrorDoesNotResetItsStream(t *testing.T) {
	s, trust := secure(t)
	for path, status := range map[string]string{"/config/local/log": "405", "/lab/api/run": "415", "/v3/watch": "400"} {
		w := openWire(t, s, trust)
		w.request(1, false, "POST", path)
		check(t, w.WriteData(1, false, []byte("no JSON ")))
		// Time for a server that does not wait for the end of the request.
		time.Sleep(100 * time.Millisecond)
		check(t, w.WriteData(1, true, nil))
		if seen := w.response(); !slices.Equal(seen, []string{status, "data"}) {
			t.Errorf("%s: %v", path, seen)
		}
	}
}

func TestListenersWithoutGRPCOfferHTTP2(t *testing.T) {
	pages, metrics := "https://"+must(server.FreeAddress())(t), "https://"+must(server.FreeAddress())(t)
	options, trust := withTLS(t)
	s := server.Unstarted(t, []string{must(server.Binary())(t)}, options)
	s.SetState(0, "new", "--listen-client-http-urls", pages, "--listen-metrics-urls", metrics)
	check(t, s.Members[0].Launch())
	client := overHTTP2(t, trust)
	for address, status := range map[string]int{pages + "/version": 200, metrics + "/metrics": 200, metrics + "/version": 404} {
		server.Eventually(t, address, func() error {
			got, err := client.Get(address)
			if err != nil {
				return err
			}
			defer got.Body.Close()
			if got.StatusCode != status {
				return errors.New(got.Status)
			}
			return nil
		})
	}
	got := must(client.Post(pages+"/etcdserverpb.KV/Put", "application/grpc", strings.NewReader("")))(t)
	defer got.Body.Close()
	if got.StatusCode != http.StatusNotFound {
		t.Errorf("gRPC on the listener for HTTP: %s", got.Status)
	}
}

func TestEveryMemberOfAGzipMessageIsRead(t *testing.T) {
	s, trust := secure(t)
	var packed bytes.Buffer
	for _, part := range []*pb.PutRequest{{Key: []byte("k")}, {Value: []byte("v")}} {
		writer := gzip.NewWriter(&packed)
		must(writer.Write(must(proto.Marshal(part))(t)))(t)
		check(t, writer.Close())
	}
	body := append(binary.BigEndian.AppendUint32([]byte{1}, uint32(packed.Len())), packed.Bytes()...)
	request := must(http.NewRequest("POST", s.Endpoint()+"/etcdserverpb.KV/Put", bytes.NewReader(body)))(t)
	request.Header = http.Header{"Content-Type": {"application/grpc"}, "Grpc-Encoding": {"gzip"}}
	got := must(overHTTP2(t, trust).Do(request))(t)
	must(io.ReadAll(got.Body))(t)
	got.Body.Close()
	if kvs := must(server.ClientOf(t, s).Get(t.Context(), "k"))(t).Kvs; len(kvs) != 1 || string(kvs[0].Value) != "v" {
		t.Errorf("%v, with the status %v", kvs, got.Trailer)
	}
}
