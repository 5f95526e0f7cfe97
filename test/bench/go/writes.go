// The writes of kube-apiserver, and its periodic work.
package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

const (
	nodeCount = 1_000
	// kube-apiserver attaches this many Events to one lease.
	eventsPerLease = 1_000
)

type load struct {
	members           []*grpc.ClientConn
	pod, lease, event []byte
	results           *results
	isStopped         atomic.Bool
	writers           sync.WaitGroup
}

func startLoad(members []*grpc.ClientConn) *load {
	read := func(name string) []byte { return must(os.ReadFile(filepath.Join(*objects, name))) }
	l := &load{members: members, pod: read("pod"), lease: read("lease"), event: read("event"), results: newResults()}
	if *rate > 0 {
		l.startUpdates()
	} else {
		for id := range *inFlight {
			l.writers.Go(func() { l.write(id) })
		}
		go l.list()
	}
	go l.compact()
	return l
}

func (l *load) stop() {
	l.isStopped.Store(true)
	l.writers.Wait()
}

func podKey(i int) []byte {
	return fmt.Appendf(nil, "/registry/pods/default/application-%07d", i)
}

// Of ten writes, six are for Pods, three for Leases and one for an Event. Each writer has its own objects. It creates
// all of its Pods, and then updates them in random order.
func (l *load) write(id int) {
	random := rand.New(rand.NewPCG(uint64(id), 0))
	own := func(total int) int { return id + *inFlight*random.IntN((total-id+*inFlight-1) / *inFlight) }
	revisions := map[string]int64{}
	nextPod, eventCount, lease := id, 0, int64(0)
	for i := id; !l.isStopped.Load(); i++ {
		member := l.members[i%len(l.members)]
		put := &pb.PutRequest{}
		switch kind := random.IntN(10); {
		case kind < 6 && nextPod < *podCount:
			put.Key, put.Value = podKey(nextPod), l.pod
			nextPod += *inFlight
		case kind < 6:
			put.Key, put.Value = podKey(own(*podCount)), l.pod
		case kind < 9:
			put.Key, put.Value = fmt.Appendf(nil, "/registry/leases/kube-node-lease/node-%04d", own(nodeCount)), l.lease
		default:
			if eventCount%eventsPerLease == 0 {
				lease = must(pb.NewLeaseClient(member).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 3660})).ID
			}
			eventCount++
			put.Key, put.Value, put.Lease = fmt.Appendf(nil, "/registry/events/default/application.%x", random.Uint64()), l.event, lease
		}
		started := time.Now()
		revisions[string(put.Key)] = compareAndSwap(member, put, revisions[string(put.Key)])
		l.results.add(time.Since(started))
	}
}

// Creates all Pods, and then updates random ones at a fixed rate. A latency counts from the time at which the request was
// due, so that a stall shows in every request that it delays.
func (l *load) startUpdates() {
	revisions := make([]int64, *podCount)
	update := func(i int) {
		revisions[i] = compareAndSwap(l.members[0], &pb.PutRequest{Key: podKey(i), Value: l.pod}, revisions[i])
	}
	for id := range *inFlight {
		l.writers.Go(func() {
			for i := id; i < *podCount; i += *inFlight {
				update(i)
			}
		})
	}
	l.writers.Wait()
	l.results = newResults()
	started, gap := time.Now(), time.Second/time.Duration(*rate)
	for id := range *inFlight {
		l.writers.Go(func() {
			for n := id; !l.isStopped.Load(); n += *inFlight {
				due := started.Add(time.Duration(n) * gap)
				time.Sleep(time.Until(due))
				update(id + *inFlight*rand.IntN(*podCount / *inFlight))
				l.results.add(time.Since(due))
			}
		})
	}
}

// Creates a key if `revision` is 0, and otherwise updates that version of it. Returns the new revision.
func compareAndSwap(member *grpc.ClientConn, put *pb.PutRequest, revision int64) int64 {
	txn := &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: put.Key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}},
	}
	if revision != 0 {
		txn.Failure = []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: put.Key}}}}
	}
	response := must(pb.NewKVClient(member).Txn(ctx, txn))
	if !response.Succeeded {
		log.Fatalf("%s is not at revision %d", put.Key, revision)
	}
	return response.Header.Revision
}

// Compacts up to the revision of the previous interval. Like kube-apiserver, it does not wait until the records are removed.
func (l *load) compact() {
	previous := int64(0)
	if *rate > 0 {
		previous = currentRevision(l.members[0])
	}
	for range time.Tick(*compactEvery) {
		current := currentRevision(l.members[0])
		if previous > 0 {
			must(pb.NewKVClient(l.members[0]).Compact(ctx, &pb.CompactionRequest{Revision: previous}))
		}
		previous = current
	}
}

// The lists begin late in the compaction interval, when a compaction has usually ended.
func (l *load) list() {
	time.Sleep(*compactEvery * 3 / 4)
	for i := 0; ; i++ {
		next := time.After(*listEvery)
		listPods(l.members[i%len(l.members)])
		<-next
	}
}
