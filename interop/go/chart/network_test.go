// The network of the pods: a bridge, a network namespace for each pod, and the names of services.

package chart

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"
)

// gateway is the address of the bridge, and of the name server.
const gateway = "10.1.0.1"

const resolvConf = "nameserver " + gateway + "\nsearch cluster.local\noptions ndots:5\n"

func setUpNetwork() error {
	// `ip netns` keeps its namespaces there.
	if err := os.MkdirAll("/run/netns", 0o755); err != nil {
		return err
	}
	if err := unix.Mount("tmpfs", "/run/netns", "tmpfs", 0, ""); err != nil {
		return err
	}
	own := filepath.Join(folder, "resolv.conf")
	if err := os.WriteFile(own, []byte(resolvConf), 0o644); err != nil {
		return err
	}
	if err := unix.Mount(own, "/etc/resolv.conf", "", unix.MS_BIND, ""); err != nil {
		return err
	}
	// Without a fixed hardware address, the bridge would change it as pods come and go.
	_, err := run(`link set lo up
link add name pods address 02:00:00:00:00:01 type bridge
address add `+gateway+`/16 dev pods
link set pods up`, "ip", "-batch", "-")
	return err
}

// sandbox is the network of one pod. No address is used twice, so a member moves with each new pod.
type sandbox struct{ name, address string }

var sandboxCount atomic.Int32

func newSandbox() sandbox {
	n := sandboxCount.Add(1) + 256
	s := sandbox{fmt.Sprint("pod", n), fmt.Sprintf("10.1.%d.%d", n/256, n%256)}
	_, err := run(fmt.Sprintf(`netns add %[1]s
link add name %[1]s type veth peer name eth0 netns %[1]s
link set %[1]s master pods up`, s.name), "ip", "-batch", "-")
	check(err)
	_, err = run("link set lo up\naddress add "+s.address+"/16 dev eth0\nlink set eth0 up",
		"ip", "-netns", s.name, "-batch", "-")
	check(err)
	return s
}

func (s sandbox) remove() {
	_, err := run("link delete "+s.name+"\nnetns delete "+s.name, "ip", "-batch", "-")
	check(err)
}

type endpointSlice struct {
	Metadata  metadata
	Endpoints []struct {
		Addresses  []string
		Hostname   string
		Conditions struct{ Ready bool }
	}
}

// serveNames answers from the controller's endpoint slices. There is no kube-proxy, so the name of
// any service stands for the addresses of its ready pods.
func serveNames() error {
	socket, err := net.ListenPacket("udp", gateway+":53")
	if err != nil {
		return err
	}
	slices := follow[endpointSlice]("/apis/discovery.k8s.io/v1/endpointslices")
	go func() {
		for buffer := make([]byte, 1500); ; {
			length, from, err := socket.ReadFrom(buffer)
			check(err)
			var query dnsmessage.Message
			if query.Unpack(buffer[:length]) != nil || len(query.Questions) != 1 {
				continue
			}
			response := answer(query, slices.all())
			packed, err := response.Pack()
			check(err)
			socket.WriteTo(packed, from)
		}
	}()
	return nil
}

func answer(query dnsmessage.Message, slices []endpointSlice) dnsmessage.Message {
	question := query.Questions[0]
	response := dnsmessage.Message{
		ID: query.ID, Response: true, Authoritative: true, RecursionAvailable: true,
		RCode: dnsmessage.RCodeNameError, Questions: query.Questions,
	}
	name := strings.ToLower(question.Name.String())
	for _, slice := range slices {
		service := slice.Metadata.Labels["kubernetes.io/service-name"] + "." + slice.Metadata.Namespace + ".svc.cluster.local."
		for _, endpoint := range slice.Endpoints {
			if !endpoint.Conditions.Ready || name != service && name != endpoint.Hostname+"."+service {
				continue
			}
			response.RCode = dnsmessage.RCodeSuccess
			if question.Type == dnsmessage.TypeA {
				response.Answers = append(response.Answers, dnsmessage.Resource{
					Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET},
					Body:   &dnsmessage.AResource{A: netip.MustParseAddr(endpoint.Addresses[0]).As4()},
				})
			}
		}
	}
	return response
}
