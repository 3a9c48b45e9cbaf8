package lockpb

import (
	"reflect"
	"slices"
	"strings"
	"sync"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1alpha"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Files returns the descriptors of both services, under etcd's names and with the routes of its JSON gateway.
func Files() []protoreflect.FileDescriptor {
	return slices.Collect(registry().RangeFiles)
}

var registry = sync.OnceValue(func() *protoregistry.Files {
	lock, election := newFile("Lock"), newFile("Election")
	lock.addMethod("Lock", &LockRequest{}, &LockResponse{})
	lock.addMethod("Unlock", &UnlockRequest{}, &UnlockResponse{})
	election.addMethod("Campaign", &CampaignRequest{}, &CampaignResponse{})
	election.addMethod("Proclaim", &ProclaimRequest{}, &ProclaimResponse{})
	election.addMethod("Leader", &LeaderRequest{}, &LeaderResponse{})
	election.addMethod("Observe", &LeaderRequest{}, &LeaderResponse{}).ServerStreaming = new(true)
	election.addMethod("Resign", &ResignRequest{}, &ResignResponse{})

	files := new(protoregistry.Files)
	for _, f := range []file{lock, election} {
		d, err := protodesc.NewFile(f.FileDescriptorProto, protoregistry.GlobalFiles)
		if err == nil {
			err = files.RegisterFile(d)
		}
		if err != nil {
			panic(err) // only a bug in this package can make a descriptor invalid
		}
	}
	return files
})

// file builds the descriptor of a file with one service.
type file struct {
	*descriptorpb.FileDescriptorProto
}

func newFile(service string) file {
	name := "v3" + strings.ToLower(service)
	return file{&descriptorpb.FileDescriptorProto{
		Name: new(name + ".proto"), Package: new(name + "pb"), Syntax: new("proto3"),
		Dependency: []string{"rpc.proto", "kv.proto", "google/api/annotations.proto"},
		Service:    []*descriptorpb.ServiceDescriptorProto{{Name: &service}},
	}}
}

func (f file) addMethod(name string, request, response protoadapt.MessageV1) *descriptorpb.MethodDescriptorProto {
	service := f.Service[0]
	m := &descriptorpb.MethodDescriptorProto{
		Name: &name, InputType: f.addMessage(request), OutputType: f.addMessage(response), Options: &descriptorpb.MethodOptions{},
	}
	route := &annotations.HttpRule_Post{Post: strings.ToLower("/v3/" + service.GetName() + "/" + name)}
	proto.SetExtension(m.Options, annotations.E_Http, &annotations.HttpRule{Pattern: route, Body: "*"})
	service.Method = append(service.Method, m)
	return m
}

// addMessage adds a message unless the file has it, and returns its full name.
func (f file) addMessage(m protoadapt.MessageV1) *string {
	name := reflect.TypeOf(m).Elem().Name()
	if !slices.ContainsFunc(f.MessageType, func(d *descriptorpb.DescriptorProto) bool { return d.GetName() == name }) {
		d := protodesc.ToDescriptorProto(protoadapt.MessageV2Of(m).ProtoReflect().Descriptor())
		for _, field := range d.Field {
			field.JsonName, field.Options = field.Name, nil // the library marks every field as packed
			if field.GetName() == "leader" {
				field.TypeName = f.addMessage(&LeaderKey{})
			}
		}
		f.MessageType = append(f.MessageType, &descriptorpb.DescriptorProto{Name: &name, Field: d.Field})
	}
	return new("." + f.GetPackage() + "." + name)
}

// RegisterReflection is like reflection.Register, but also serves the descriptors of the Lock and Election services.
func RegisterReflection(s *grpc.Server) {
	o := reflection.ServerOptions{Services: s, DescriptorResolver: resolver{}}
	grpc_reflection_v1.RegisterServerReflectionServer(s, reflection.NewServerV1(o))
	grpc_reflection_v1alpha.RegisterServerReflectionServer(s, reflection.NewServer(o))
}

// resolver searches this package's descriptors, and then the global ones.
type resolver struct{}

func (resolver) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	if d, err := registry().FindFileByPath(path); err == nil {
		return d, nil
	}
	return protoregistry.GlobalFiles.FindFileByPath(path)
}

func (resolver) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	if d, err := registry().FindDescriptorByName(name); err == nil {
		return d, nil
	}
	return protoregistry.GlobalFiles.FindDescriptorByName(name)
}
