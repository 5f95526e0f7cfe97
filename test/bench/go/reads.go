// Watches and lists, whose responses are checked without decoding their values.
package main

import (
	"log"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

const (
	pagePods    = 500
	kvsField    = 2
	eventsField = 11
)

// A response of which only the number of occurrences of one field is kept.
type counted struct {
	field protowire.Number
	count int64
}

type countingCodec struct{}

func (countingCodec) Name() string { return "proto" }

func (countingCodec) Marshal(request any) (mem.BufferSlice, error) {
	bytes, err := proto.Marshal(request.(proto.Message))
	return mem.BufferSlice{mem.SliceBuffer(bytes)}, err
}

func (countingCodec) Unmarshal(data mem.BufferSlice, response any) error {
	result := response.(*counted)
	reader := data.Reader()
	defer reader.Close()
	for reader.Remaining() > 0 {
		field, kind := protowire.DecodeTag(readVarint(reader))
		if number := readVarint(reader); kind == protowire.BytesType {
			must(reader.Discard(int(number)))
		}
		if field == result.field {
			result.count++
		}
	}
	return nil
}

func readVarint(reader *mem.Reader) (value uint64) {
	for shift := 0; ; shift += 7 {
		next := must(reader.ReadByte())
		value |= uint64(next&0x7f) << shift
		if next < 0x80 {
			return value
		}
	}
}

var withoutDecoding = grpc.ForceCodecV2(countingCodec{})

func currentRevision(member *grpc.ClientConn) int64 {
	return must(pb.NewKVClient(member).Range(ctx, &pb.RangeRequest{Key: []byte("/")})).Header.Revision
}

// Watches all keys with their previous values. Every revision of the load has one event.
type watcher struct{ revision atomic.Int64 }

func startWatcher(member *grpc.ClientConn) *watcher {
	w := &watcher{}
	w.revision.Store(currentRevision(member))
	create := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, PrevKv: true, StartRevision: w.revision.Load() + 1}
	stream := must(pb.NewWatchClient(member).Watch(ctx, withoutDecoding))
	check(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
	go func() {
		for {
			response := counted{field: eventsField}
			check(stream.RecvMsg(&response))
			w.revision.Add(response.count)
		}
	}()
	return w
}

// A watcher that is far behind has saved its member work, so the result would not count.
func (w *watcher) await(revision int64) {
	for range 100 {
		if w.revision.Load() == revision {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	log.Fatalf("a watcher is at revision %d, and the cluster at %d", w.revision.Load(), revision)
}

// Lists all Pods in pages, at one revision.
func listPods(member *grpc.ClientConn) {
	revision := currentRevision(member)
	for first := 0; first < *podCount; first += pagePods {
		request := &pb.RangeRequest{Key: podKey(first), RangeEnd: []byte("/registry/pods0"), Limit: pagePods, Revision: revision}
		response := counted{field: kvsField}
		check(member.Invoke(ctx, "/etcdserverpb.KV/Range", request, &response, withoutDecoding))
		if response.count < pagePods {
			return
		}
	}
}
