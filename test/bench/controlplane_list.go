package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// A page of a list has kube-apiserver's 10,000 objects, or fewer if they are very large.
const pageObjects, largestPage = 10_000, 160 << 20

// list reads all cached resources at a revision, and returns their size.
func (c *controlPlane) list(ctx context.Context, server int, revision int64) (size int64, err error) {
	for _, r := range c.cached() {
		seen := listed{last: []byte(r.prefix()), more: true}
		for seen.more {
			req, err := proto.Marshal(&pb.RangeRequest{
				Key:      append(seen.last, 0),
				RangeEnd: end(r.prefix()),
				Limit:    int64(min(pageObjects, largestPage/r.size)),
				Revision: revision,
			})
			if err != nil {
				return 0, err
			}
			err = retry(ctx, func() error {
				return r.conns[server].Invoke(ctx, "/etcdserverpb.KV/Range", req, &seen, grpc.ForceCodecV2(pageCodec{}))
			})
			if err != nil {
				return 0, fmt.Errorf("listing %s: %w", r.name, err)
			}
		}
		if seen.keys != r.keys || seen.bytes < r.keys*r.size {
			return 0, fmt.Errorf("%w: a list of %d %s has %d, in %d bytes", errWrong, r.keys, r.name, seen.keys, seen.bytes)
		}
		size += int64(seen.bytes)
	}
	return size, nil
}

// listed sums up the pages of a list.
type listed struct {
	keys, bytes int
	last        []byte
	more        bool
}

// pageCodec sends bytes as they are, and adds a RangeResponse to a listed. It skips the values,
// because decoding them would take processor time and memory from the servers.
type pageCodec struct{}

func (pageCodec) Name() string { return "proto" }

func (pageCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

func (pageCodec) Unmarshal(data mem.BufferSlice, v any) error {
	const kvs, more = 2, 3
	l, r := v.(*listed), data.Reader()
	defer r.Close()
	l.bytes, l.more = l.bytes+data.Len(), false
	for r.Remaining() > 0 {
		field, kind, n, err := readField(r)
		if err != nil {
			return err
		}
		if kind == protowire.VarintType {
			l.more = l.more || field == more && n != 0
			continue
		}
		after := r.Remaining() - n
		if field == kvs {
			if err := l.readKey(r); err != nil {
				return err
			}
		}
		if _, err := r.Discard(r.Remaining() - after); err != nil {
			return err
		}
	}
	return nil
}

// readKey reads the first field of a KeyValue.
func (l *listed) readKey(r *mem.Reader) error {
	field, _, n, err := readField(r)
	if err != nil || field != 1 || n < 0 || n > r.Remaining() {
		return errors.Join(errors.New("an item doesn't begin with its key"), err)
	}
	key := make([]byte, n)
	if _, err := io.ReadFull(r, key); err != nil {
		return err
	}
	if bytes.Compare(key, l.last) <= 0 {
		return fmt.Errorf("%s is listed after %s", key, l.last)
	}
	l.keys, l.last = l.keys+1, key
	return nil
}

// readField reads a tag, and the value or length after it.
func readField(r io.ByteReader) (protowire.Number, protowire.Type, int, error) {
	tag, tagErr := binary.ReadUvarint(r)
	n, err := binary.ReadUvarint(r)
	field, kind := protowire.DecodeTag(tag)
	return field, kind, int(n), errors.Join(tagErr, err)
}
