package srv

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

// record is an SRV record.
type record struct {
	host             string
	port             int
	priority, weight uint16
}

// aliased is an address with several names, all below .test.
const aliased = "127.0.0.5"

var aliases = []string{"first.names.test.", "other.second.test."}

// nameServer knows SRV records and the names of one address, and says that every host below .test is this machine. A host
// below .gone.test does not exist.
type nameServer struct {
	socket  net.PacketConn
	mutex   sync.Mutex
	records map[string][]record
}

func serveNames(address string) (*nameServer, error) {
	socket, err := net.ListenPacket("udp", address)
	if err != nil {
		return nil, err
	}
	server := &nameServer{socket: socket, records: map[string][]record{}}
	go server.serve()
	return server, nil
}

// set replaces the records of a service until the test ends.
func (s *nameServer) set(t *testing.T, service, domain string, records ...record) {
	t.Helper()
	name := fmt.Sprintf("_%s._tcp.%s.", service, domain)
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.records[name] = records
	t.Cleanup(func() {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		delete(s.records, name)
	})
}

func (s *nameServer) serve() {
	buffer := make([]byte, 1500)
	for {
		length, from, err := s.socket.ReadFrom(buffer)
		if err != nil {
			return
		}
		var query dnsmessage.Message
		if err := query.Unpack(buffer[:length]); err != nil || len(query.Questions) != 1 {
			continue
		}
		response := s.answer(query)
		if packed, err := response.Pack(); err == nil {
			s.socket.WriteTo(packed, from)
		}
	}
}

func (s *nameServer) answer(query dnsmessage.Message) dnsmessage.Message {
	question := query.Questions[0]
	response := dnsmessage.Message{
		ID: query.ID, Response: true, Authoritative: true, RecursionAvailable: true,
		Questions: query.Questions,
	}
	name := strings.ToLower(question.Name.String())
	add := func(body dnsmessage.ResourceBody) {
		header := dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET, TTL: 1}
		response.Answers = append(response.Answers, dnsmessage.Resource{Header: header, Body: body})
	}
	is_host := !strings.HasPrefix(name, "_") && strings.HasSuffix(name, ".test.") && !strings.HasSuffix(name, ".gone.test.")
	s.mutex.Lock()
	defer s.mutex.Unlock()
	records, known := s.records[name]
	switch {
	case name == "5.0.0.127.in-addr.arpa.":
		for _, alias := range aliases {
			add(&dnsmessage.PTRResource{PTR: dnsmessage.MustNewName(alias)})
		}
	case is_host:
		if question.Type == dnsmessage.TypeA {
			add(&dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}})
		}
	case known:
		for _, r := range records {
			add(&dnsmessage.SRVResource{
				Priority: r.priority, Weight: r.weight, Port: uint16(r.port),
				Target: dnsmessage.MustNewName(r.host + "."),
			})
		}
	default:
		response.RCode = dnsmessage.RCodeNameError
	}
	return response
}
