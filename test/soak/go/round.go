package main

// etcd's validator needs a short history that starts with an empty store. The load is therefore a sequence of rounds, each
// with a prefix of its own. A round's history is validated with its revisions renumbered, as if the store held nothing else.

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	recording "go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
)

const (
	roundDuration    = 5 * time.Second
	keysPerRound     = 20
	workersPerMember = 2
	requestInterval  = 100 * time.Millisecond
	// The keys of a round are deleted this many rounds later.
	roundsKept = 100
)

// The prefixes of an earlier process are not empty.
var processID = time.Now().Unix()

type round struct {
	*load
	prefix string
	began  time.Time
	// The newest modification revision that a worker has seen for each key, like kube-apiserver's cache.
	cached [keysPerRound]atomic.Int64
	// The revisions that changed a key of this round. They are known once the workers have stopped.
	revisions []int64
}

// A record appends one request and its response to a history, with renumbered revisions.
type record func(*model.AppendableHistory)

func prefixOf(number int) string { return fmt.Sprintf("/registry/pods/%d-%d/", processID, number) }

func (l *load) runRound(number int) {
	r := &round{load: l, prefix: prefixOf(number), began: time.Now()}
	base := l.history.latest()
	watchCtx, endWatches := context.WithCancel(context.Background())
	defer endWatches()
	var watches []*watch
	for _, client := range l.clients {
		watches = append(watches, startWatch(watchCtx, client, r.prefix, base+1))
	}

	records := make([][]record, 1+workersPerMember*len(l.clients))
	retry("a list", l.clients, func(ctx context.Context, client *clientv3.Client) error {
		first, err := r.read(ctx, client, r.prefix, clientv3.WithPrefix())
		records[0] = []record{first}
		return err
	})
	var workers sync.WaitGroup
	for i := 1; i < len(records); i++ {
		workers.Go(func() { records[i] = r.work(l.clients[i%len(l.clients)]) })
	}
	workers.Wait()

	// A write that timed out and is applied after the fence has not affected any response of this round.
	end := l.fence()
	persisted := r.persistedRequests(base, end)
	var reports []report.ClientReport
	ids := identity.NewIDProvider()
	for _, list := range records {
		history := model.NewAppendableHistory(ids)
		for _, appendTo := range list {
			appendTo(history)
		}
		// The model holds long values as hashes, but AppendTxn records a put's whole value.
		for _, operation := range history.Operations() {
			if txn := operation.Input.(model.EtcdRequest).Txn; txn != nil {
				put := &txn.OperationsOnSuccess[0].Put
				put.Value = model.ToValueOrHash(put.Value.Value)
			}
		}
		reports = append(reports, report.ClientReport{ClientID: len(reports), KeyValue: history.Operations()})
	}
	for _, w := range watches {
		reports = append(reports, report.ClientReport{ClientID: len(reports), Watch: r.watched(w, end)})
	}
	endWatches()
	r.validate(reports, persisted)

	if number >= roundsKept {
		retry("a delete", l.clients, func(ctx context.Context, client *clientv3.Client) error {
			_, err := client.Delete(ctx, prefixOf(number-roundsKept), clientv3.WithPrefix())
			return err
		})
	}
}

func (r *round) work(client *clientv3.Client) (records []record) {
	time.Sleep(rand.N(requestInterval))
	ticker := time.NewTicker(requestInterval)
	defer ticker.Stop()
	for ; time.Since(r.began) < roundDuration; <-ticker.C {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		records = append(records, r.request(ctx, client))
		cancel()
	}
	return records
}

func (r *round) request(ctx context.Context, client *clientv3.Client) (result record) {
	index := rand.IntN(keysPerRound)
	key := fmt.Sprintf("%spod-%d", r.prefix, index)
	switch percent := rand.IntN(100); {
	case percent < 40:
		return r.write(ctx, client, index, clientv3.OpPut(key, newValue()))
	case percent < 43:
		return r.write(ctx, client, index, clientv3.OpDelete(key))
	case percent < 92:
		result, _ = r.read(ctx, client, key)
	case percent < 97:
		result, _ = r.read(ctx, client, r.prefix, clientv3.WithPrefix())
	default:
		// A later page of a list.
		end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(r.prefix))
		result, _ = r.read(ctx, client, key, end, clientv3.WithLimit(5), clientv3.WithRev(r.cached[index].Load()))
	}
	return result
}

// write is kube-apiserver's compare-and-swap transaction.
func (r *round) write(ctx context.Context, client *clientv3.Client, index int, op clientv3.Op) record {
	key, expected := string(op.KeyBytes()), r.cached[index].Load()
	unchanged := func(revision int64) clientv3.Cmp {
		return clientv3.Compare(clientv3.ModRevision(key), "=", revision)
	}
	began := time.Now()
	response, err := client.Txn(ctx).If(unchanged(expected)).Then(op).Else(clientv3.OpGet(key)).Commit()
	ended := time.Now()
	var kvs []*mvccpb.KeyValue
	if r.stats.record("write", began, err) {
		var current int64
		if kvs = response.Responses[0].GetResponseRange().GetKvs(); len(kvs) > 0 {
			current = kvs[0].ModRevision
		} else if response.Succeeded && op.IsPut() {
			current = response.Header.Revision
		}
		r.cached[index].Store(current)
	}
	return func(history *model.AppendableHistory) {
		if err == nil {
			response.Header.Revision = r.rank(response.Header.Revision)
			r.renumber(kvs...)
		}
		compares := []clientv3.Cmp{unchanged(r.exactRank(expected))}
		onSuccess, onFailure := []clientv3.Op{op}, []clientv3.Op{clientv3.OpGet(key)}
		history.AppendTxn(compares, onSuccess, onFailure, began.Sub(r.began), ended.Sub(r.began), response, err)
	}
}

func (r *round) read(ctx context.Context, client *clientv3.Client, key string, options ...clientv3.OpOption) (record, error) {
	op := clientv3.OpGet(key, options...)
	if *plant == "stale-read" {
		options = append(options, clientv3.WithSerializable())
	}
	began := time.Now()
	response, err := client.Get(ctx, key, options...)
	ended := time.Now()
	r.stats.record("read", began, err)
	return func(history *model.AppendableHistory) {
		if err == nil {
			response.Header.Revision = r.rank(response.Header.Revision)
			r.renumber(response.Kvs...)
		}
		end, revision := string(op.RangeBytes()), r.exactRank(op.Rev())
		history.AppendRange(key, end, revision, op.Limit(), false, began.Sub(r.began), ended.Sub(r.began), response, err)
	}, err
}

// newValue returns a unique value of 100 B to 20 kB. The logarithm of its size is uniformly distributed.
func newValue() string {
	value := make([]byte, int(100*math.Pow(200, rand.Float64())))
	for i := range value {
		value[i] = byte(rand.Uint32())
	}
	return string(value)
}

// rank is the revision that a store with only this round's keys would have at the given revision.
func (r *round) rank(revision int64) int64 {
	count, _ := slices.BinarySearch(r.revisions, revision+1)
	return 1 + int64(count)
}

// exactRank is for a revision that must be 0 or one of this round's.
func (r *round) exactRank(revision int64) int64 {
	if revision == 0 {
		return 0
	}
	if _, isOwn := slices.BinarySearch(r.revisions, revision); !isOwn {
		fail("%s: a response has the modification revision %d, which no watch delivered", r.prefix, revision)
	}
	return r.rank(revision)
}

func (r *round) renumber(kvs ...*mvccpb.KeyValue) {
	for _, kv := range kvs {
		if kv != nil {
			kv.CreateRevision, kv.ModRevision = r.exactRank(kv.CreateRevision), r.exactRank(kv.ModRevision)
		}
	}
}

// persistedRequests returns this round's writes after base and up to end, and fills r.revisions.
func (r *round) persistedRequests(base, end int64) (requests []model.EtcdRequest) {
	for revision := base + 1; revision <= end; revision++ {
		for _, change := range r.history.at(revision) {
			if !strings.HasPrefix(change.key, r.prefix) {
				continue
			}
			op := model.EtcdOperation{Type: model.PutOperation, Put: model.PutOptions{Key: change.key, Value: change.value}}
			if change.isDelete {
				op = model.EtcdOperation{Type: model.DeleteOperation, Delete: model.DeleteOptions{Key: change.key}}
			}
			txn := &model.TxnRequest{OperationsOnSuccess: []model.EtcdOperation{op}}
			requests = append(requests, model.EtcdRequest{Type: model.Txn, Txn: txn})
			r.revisions = append(r.revisions, revision)
		}
	}
	return requests
}

// watched waits until the watch has delivered this round's last write, and returns its responses up to the revision end.
func (r *round) watched(w *watch, end int64) []model.WatchOperation {
	if len(r.revisions) == 0 {
		return nil
	}
	await("the last write to "+r.prefix, func() bool { return w.last.Load() >= r.revisions[len(r.revisions)-1] })
	operation := model.WatchOperation{
		Request: model.WatchRequest{Key: r.prefix, Revision: 2, WithPrefix: true, WithPrevKV: true},
	}
	for i, response := range w.received() {
		if *plant == "watch-gap" && i%10 == 5 {
			continue
		}
		isProgress := response.IsProgressNotify()
		response.Events = slices.DeleteFunc(response.Events, func(e *clientv3.Event) bool { return e.Kv.ModRevision > end })
		for _, event := range response.Events {
			r.renumber(event.Kv, event.PrevKv)
		}
		if isProgress || len(response.Events) > 0 {
			converted := recording.ToWatchResponse(response, r.began)
			converted.Revision = r.rank(converted.Revision)
			operation.Responses = append(operation.Responses, converted)
			r.stats.add("event", len(response.Events))
		}
	}
	return []model.WatchOperation{operation}
}

func (r *round) validate(reports []report.ClientReport, persisted []model.EtcdRequest) {
	config := validate.Config{ExpectRevisionUnique: true}
	result := validate.ValidateAndReturnVisualize(zap.NewNop(), config, reports, persisted, recoveryTimeout)
	if err := result.Error(); err != nil {
		if linearization := result.Linearization; linearization.Status == validate.Failure {
			porcupine.VisualizePath(linearization.Model, linearization.Info, "history.html")
		}
		fail("%s: %v", r.prefix, err)
	}
	r.stats.add("round", 1)
}

// watch keeps the responses of a watch with previous values, as kube-apiserver opens it.
type watch struct {
	sync.Mutex
	responses []clientv3.WatchResponse
	// The revision of the last event.
	last atomic.Int64
}

func startWatch(ctx context.Context, client *clientv3.Client, prefix string, revision int64) *watch {
	w := &watch{}
	go func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			from := clientv3.WithRev(max(revision, w.last.Load()+1))
			for response := range client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithPrevKV(), from) {
				if response.Err() != nil {
					continue
				}
				last := w.last.Load()
				if count := len(response.Events); count > 0 {
					last = response.Events[count-1].Kv.ModRevision
				}
				w.Lock()
				w.responses = append(w.responses, response)
				w.Unlock()
				w.last.Store(last)
			}
		}
	}()
	return w
}

func (w *watch) received() []clientv3.WatchResponse {
	w.Lock()
	defer w.Unlock()
	return slices.Clone(w.responses)
}
