// Package lockpb has the messages and descriptors of etcd's Lock and Election services.
//
// etcd defines these messages in its server module, which compiles only with the API module of the same minor version.
// A program that upgrades etcd's client upgrades only the API module, so Netsy must not import the server module. The
// messages can't be generated either: generated code registers its names globally, and would panic in a program that
// also links etcd's definitions.
package lockpb

import (
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/protoadapt"
)

// The protobuf library derives the encoding from the tags.
type (
	LockRequest struct {
		Name  []byte `protobuf:"bytes,1,opt,name=name,proto3"`
		Lease int64  `protobuf:"varint,2,opt,name=lease,proto3"`
	}
	LockResponse struct {
		Header *etcdserverpb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
		Key    []byte                       `protobuf:"bytes,2,opt,name=key,proto3"`
	}
	UnlockRequest struct {
		Key []byte `protobuf:"bytes,1,opt,name=key,proto3"`
	}
	UnlockResponse struct {
		Header *etcdserverpb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	}
	CampaignRequest struct {
		Name  []byte `protobuf:"bytes,1,opt,name=name,proto3"`
		Lease int64  `protobuf:"varint,2,opt,name=lease,proto3"`
		Value []byte `protobuf:"bytes,3,opt,name=value,proto3"`
	}
	CampaignResponse struct {
		Header *etcdserverpb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
		Leader *LeaderKey                   `protobuf:"bytes,2,opt,name=leader,proto3"`
	}
	LeaderKey struct {
		Name  []byte `protobuf:"bytes,1,opt,name=name,proto3"`
		Key   []byte `protobuf:"bytes,2,opt,name=key,proto3"`
		Rev   int64  `protobuf:"varint,3,opt,name=rev,proto3"`
		Lease int64  `protobuf:"varint,4,opt,name=lease,proto3"`
	}
	LeaderRequest struct {
		Name []byte `protobuf:"bytes,1,opt,name=name,proto3"`
	}
	LeaderResponse struct {
		Header *etcdserverpb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
		Kv     *mvccpb.KeyValue             `protobuf:"bytes,2,opt,name=kv,proto3"`
	}
	ResignRequest struct {
		Leader *LeaderKey `protobuf:"bytes,1,opt,name=leader,proto3"`
	}
	ResignResponse struct {
		Header *etcdserverpb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	}
	ProclaimRequest struct {
		Leader *LeaderKey `protobuf:"bytes,1,opt,name=leader,proto3"`
		Value  []byte     `protobuf:"bytes,2,opt,name=value,proto3"`
	}
	ProclaimResponse struct {
		Header *etcdserverpb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	}
)

func text(m protoadapt.MessageV1) string { return prototext.Format(protoadapt.MessageV2Of(m)) }

func (*LockRequest) ProtoMessage()      {}
func (*LockResponse) ProtoMessage()     {}
func (*UnlockRequest) ProtoMessage()    {}
func (*UnlockResponse) ProtoMessage()   {}
func (*CampaignRequest) ProtoMessage()  {}
func (*CampaignResponse) ProtoMessage() {}
func (*LeaderKey) ProtoMessage()        {}
func (*LeaderRequest) ProtoMessage()    {}
func (*LeaderResponse) ProtoMessage()   {}
func (*ResignRequest) ProtoMessage()    {}
func (*ResignResponse) ProtoMessage()   {}
func (*ProclaimRequest) ProtoMessage()  {}
func (*ProclaimResponse) ProtoMessage() {}

func (m *LockRequest) Reset()      { *m = LockRequest{} }
func (m *LockResponse) Reset()     { *m = LockResponse{} }
func (m *UnlockRequest) Reset()    { *m = UnlockRequest{} }
func (m *UnlockResponse) Reset()   { *m = UnlockResponse{} }
func (m *CampaignRequest) Reset()  { *m = CampaignRequest{} }
func (m *CampaignResponse) Reset() { *m = CampaignResponse{} }
func (m *LeaderKey) Reset()        { *m = LeaderKey{} }
func (m *LeaderRequest) Reset()    { *m = LeaderRequest{} }
func (m *LeaderResponse) Reset()   { *m = LeaderResponse{} }
func (m *ResignRequest) Reset()    { *m = ResignRequest{} }
func (m *ResignResponse) Reset()   { *m = ResignResponse{} }
func (m *ProclaimRequest) Reset()  { *m = ProclaimRequest{} }
func (m *ProclaimResponse) Reset() { *m = ProclaimResponse{} }

func (m *LockRequest) String() string      { return text(m) }
func (m *LockResponse) String() string     { return text(m) }
func (m *UnlockRequest) String() string    { return text(m) }
func (m *UnlockResponse) String() string   { return text(m) }
func (m *CampaignRequest) String() string  { return text(m) }
func (m *CampaignResponse) String() string { return text(m) }
func (m *LeaderKey) String() string        { return text(m) }
func (m *LeaderRequest) String() string    { return text(m) }
func (m *LeaderResponse) String() string   { return text(m) }
func (m *ResignRequest) String() string    { return text(m) }
func (m *ResignResponse) String() string   { return text(m) }
func (m *ProclaimRequest) String() string  { return text(m) }
func (m *ProclaimResponse) String() string { return text(m) }
