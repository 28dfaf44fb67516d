package mockdriver

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	reflection "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// invoke calls a method with a JSON request, and decodes the JSON response into response. services
// caches the server's method descriptors by service name.
func invoke(
	timeout time.Duration, connection *grpc.ClientConn, services *sync.Map,
	method, request string, response any,
) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	service, name, _ := strings.Cut(method, "/")
	methods, cached := services.Load(service)
	if !cached {
		var err error
		if methods, err = fetchMethods(ctx, connection, service); err != nil {
			return err
		}
		services.Store(service, methods)
	}
	rpc := methods.(protoreflect.MethodDescriptors).ByName(protoreflect.Name(name))
	if rpc == nil {
		return fmt.Errorf("%s has no RPC %q", service, name)
	}
	if strings.HasPrefix(method, controlPackage) {
		request = rewriteRequest(rpc.Input(), request)
	}
	input, output := dynamicpb.NewMessage(rpc.Input()), dynamicpb.NewMessage(rpc.Output())
	if err := protojson.Unmarshal([]byte(request), input); err != nil {
		return err
	}
	if err := connection.Invoke(ctx, "/"+method, input, output); err != nil {
		return fmt.Errorf("%s %s: %w", method, request, err)
	}
	text, err := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true}.Marshal(output)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, response)
}

// fetchMethods fetches a service's method descriptors through reflection.
func fetchMethods(
	ctx context.Context, connection *grpc.ClientConn, service string,
) (protoreflect.MethodDescriptors, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the stream
	stream, err := reflection.NewServerReflectionClient(connection).ServerReflectionInfo(ctx)
	if err != nil {
		return nil, err
	}
	question := &reflection.ServerReflectionRequest_FileContainingSymbol{
		FileContainingSymbol: service,
	}
	err = stream.Send(&reflection.ServerReflectionRequest{MessageRequest: question})
	if err != nil && err != io.EOF { // After EOF, Recv returns the status.
		return nil, err
	}
	answer, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	if refusal := answer.GetErrorResponse(); refusal != nil {
		return nil, fmt.Errorf("unknown service %s: %s", service, refusal.GetErrorMessage())
	}
	described := &descriptorpb.FileDescriptorSet{}
	for _, encoded := range answer.GetFileDescriptorResponse().GetFileDescriptorProto() {
		file := &descriptorpb.FileDescriptorProto{}
		if err := proto.Unmarshal(encoded, file); err != nil {
			return nil, err
		}
		described.File = append(described.File, file)
	}
	// Use a separate registry, because the generated stubs register CSI in the global one.
	files, err := protodesc.NewFiles(described)
	if err != nil {
		return nil, err
	}
	found, err := files.FindDescriptorByName(protoreflect.FullName(service))
	if err != nil {
		return nil, err
	}
	return found.(protoreflect.ServiceDescriptor).Methods(), nil
}
