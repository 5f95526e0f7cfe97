package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/robustness/model"
)

// change is what one revision did to one key.
type change struct {
	key      string
	value    model.ValueOrHash
	isDelete bool
}

// history is the cluster's sequence of revisions, as reported by one watch of all keys on each member. Each watch must
// deliver every revision once and in order, and all members must report the same changes.
type history struct {
	sync.Mutex
	changes map[int64][]change
	// The last revision that each member's watch has delivered.
	delivered []int64
}

func followHistory(clients []*clientv3.Client, after int64) *history {
	h := &history{changes: map[int64][]change{}, delivered: slices.Repeat([]int64{after}, len(clients))}
	for member, client := range clients {
		go func() {
			for last := after; ; time.Sleep(100 * time.Millisecond) {
				last = h.follow(member, client, last)
			}
		}()
	}
	return h
}

// follow returns the last delivered revision when the member ends the watch.
func (h *history) follow(member int, client *clientv3.Client, last int64) int64 {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	for response := range client.Watch(ctx, "/registry/", clientv3.WithPrefix(), clientv3.WithRev(last+1)) {
		if errors.Is(response.Err(), rpctypes.ErrCompacted) {
			fail("the watch on member %d fell behind a compaction at revision %d", member, last)
		}
		if response.IsProgressNotify() && response.Header.Revision > last {
			fail("watch gap: member %d reported progress to %d after revision %d", member, response.Header.Revision, last)
		}
		for events := response.Events; len(events) > 0; {
			if revision := events[0].Kv.ModRevision; revision != last+1 {
				fail("watch gap: member %d delivered revision %d after %d", member, revision, last)
			}
			last++
			var changes []change
			for ; len(events) > 0 && events[0].Kv.ModRevision == last; events = events[1:] {
				kv := events[0].Kv
				isDelete := events[0].Type == clientv3.EventTypeDelete
				changes = append(changes, change{string(kv.Key), model.ToValueOrHash(string(kv.Value)), isDelete})
			}
			h.add(member, last, changes)
		}
	}
	return last
}

func (h *history) add(member int, revision int64, changes []change) {
	h.Lock()
	defer h.Unlock()
	if known, isKnown := h.changes[revision]; isKnown && !slices.Equal(known, changes) {
		fail("the members disagree on revision %d: %v, but member %d has %v", revision, known, member, changes)
	}
	h.changes[revision] = changes
	h.delivered[member] = revision
}

// bounds returns the last revision that all members have delivered, and the last that any has.
func (h *history) bounds() (all, latest int64) {
	h.Lock()
	defer h.Unlock()
	return slices.Min(h.delivered), slices.Max(h.delivered)
}

func (h *history) latest() int64 {
	_, latest := h.bounds()
	return latest
}

// at waits for a revision and returns its changes.
func (h *history) at(revision int64) []change {
	await("an acknowledged revision on any watch", func() bool { return h.latest() >= revision })
	h.Lock()
	defer h.Unlock()
	return h.changes[revision]
}

func (h *history) awaitAll(revision int64) {
	await("an acknowledged revision on every watch", func() bool {
		all, _ := h.bounds()
		return all >= revision
	})
}

// expect checks that an acknowledged put is part of the history.
func (h *history) expect(revision int64, key, value string) {
	if changes := h.at(revision); !slices.Equal(changes, []change{{key, model.ToValueOrHash(value), false}}) {
		fail("the put of %s was acknowledged as revision %d, which is %v", key, revision, changes)
	}
}

func (h *history) forgetBefore(revision int64) {
	h.Lock()
	defer h.Unlock()
	for known := range h.changes {
		if known < revision {
			delete(h.changes, known)
		}
	}
}

func await(what string, isReached func() bool) {
	for deadline := time.Now().Add(recoveryTimeout); !isReached(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			fail("watch gap: waited %s for %s", recoveryTimeout, what)
		}
	}
}
