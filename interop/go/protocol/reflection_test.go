package protocol

import (
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	reflection "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"tenet.test/interop/server"
)

type (
	question = reflection.ServerReflectionRequest
	reply    = reflection.ServerReflectionResponse
)

// describe asks for a symbol, and builds its descriptor from the files of that one reply.
func describe(t *testing.T, ask func(*question) *reply, symbol string) protoreflect.Descriptor {
	t.Helper()
	got := ask(&question{MessageRequest: &reflection.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: symbol}})
	var set descriptorpb.FileDescriptorSet
	for _, encoded := range got.GetFileDescriptorResponse().GetFileDescriptorProto() {
		file := new(descriptorpb.FileDescriptorProto)
		check(t, proto.Unmarshal(encoded, file))
		set.File = append(set.File, file)
	}
	return must(must(protodesc.NewFiles(&set))(t).FindDescriptorByName(protoreflect.FullName(symbol)))(t)
}

// TestReflectionDescribesTheAPI takes the steps of grpcurl, with both versions of the service.
func TestReflectionDescribesTheAPI(t *testing.T) {
	s := server.For(t)
	connection := server.RawOf(t, s)
	for _, version := range []string{"v1", "v1alpha"} {
		stream := must(connection.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true},
			"/grpc.reflection."+version+".ServerReflection/ServerReflectionInfo"))(t)
		ask := func(asked *question) *reply {
			got := new(reply)
			check(t, stream.SendMsg(asked))
			check(t, stream.RecvMsg(got))
			return got
		}
		var services []string
		for _, service := range ask(&question{MessageRequest: &reflection.ServerReflectionRequest_ListServices{}}).GetListServicesResponse().GetService() {
			services = append(services, string(describe(t, ask, service.Name).FullName()))
		}
		if !slices.Contains(services, "etcdserverpb.KV") || !slices.Contains(services, "v3lockpb.Lock") {
			t.Errorf("the services are %v", services)
		}
		missing := ask(&question{MessageRequest: &reflection.ServerReflectionRequest_FileByFilename{FileByFilename: "none.proto"}})
		if missing.GetErrorResponse().GetErrorCode() != int32(codes.NotFound) {
			t.Error(missing)
		}
		put := describe(t, ask, "etcdserverpb.KV.Put").(protoreflect.MethodDescriptor)
		request := dynamicpb.NewMessage(put.Input())
		check(t, protojson.Unmarshal([]byte(`{"key":"aw==","value":"dg=="}`), request))
		check(t, connection.Invoke(t.Context(), "/etcdserverpb.KV/Put", request, dynamicpb.NewMessage(put.Output())))
	}
	if kvs := must(server.ClientOf(t, s).Get(t.Context(), "k"))(t).Kvs; len(kvs) != 1 || kvs[0].Version != 2 {
		t.Error(kvs)
	}
}
