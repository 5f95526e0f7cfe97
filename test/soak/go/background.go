package main

// The load beside the rounds: leases, short-lived connections, progress requests and compactions.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	leaseTTLSeconds    = 15
	leaseRenewedFor    = 10 * time.Second
	compactionInterval = time.Minute
	// A compaction keeps the history of this many intervals.
	intervalsKept = 3
)

// useLease attaches Events to a new lease while renewing it. Every second lease is revoked, and the others expire.
func (l *load) useLease(number int) {
	client := l.clients[number%len(l.clients)]
	ctx, cancel := context.WithTimeout(context.Background(), leaseRenewedFor+requestTimeout)
	defer cancel()
	began := time.Now()
	lease, err := client.Grant(ctx, leaseTTLSeconds)
	if !l.stats.record("lease", began, err) {
		return
	}
	if renewals, err := client.KeepAlive(ctx, lease.ID); err == nil {
		go func() {
			for range renewals {
				l.stats.add("renewal", 1)
			}
		}()
	}
	for i := 0; time.Since(began) < leaseRenewedFor; i++ {
		l.put(ctx, client, fmt.Sprintf("/registry/events/%d-%d-%d", processID, number, i), clientv3.WithLease(lease.ID))
		time.Sleep(leaseRenewedFor / 4)
	}
	if number%2 == 0 {
		began = time.Now()
		_, err = client.Revoke(ctx, lease.ID)
		l.stats.record("revocation", began, err)
	}
}

// useNewConnection connects, writes and watches, and closes the connection with the watch still open. Every tenth
// connection logs in with a password.
func (l *load) useNewConnection(number int) {
	name, secret := "connection", ""
	if number%10 == 0 {
		name, secret = "login", *password
	}
	began := time.Now()
	client, err := connect(l.urls[number%len(l.urls)], "apiserver", secret)
	if err == nil {
		defer client.Close()
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		key := fmt.Sprintf("/registry/leases/node-%d", number%50)
		events := client.Watch(ctx, key, clientv3.WithCreatedNotify())
		<-events
		l.put(ctx, client, key)
		if response := <-events; len(response.Events) == 0 {
			err = errors.Join(errors.New("no event"), response.Err())
		}
	}
	l.stats.record(name, began, err)
}

func (l *load) put(ctx context.Context, client *clientv3.Client, key string, options ...clientv3.OpOption) {
	value, began := newValue(), time.Now()
	response, err := client.Put(ctx, key, value, options...)
	if l.stats.record("put", began, err) {
		l.history.expect(response.Header.Revision, key, value)
	}
}

func (l *load) requestProgress(number int) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	l.clients[number%len(l.clients)].RequestProgress(ctx)
}

// The revision at the start of each compaction interval, by the interval's number.
var intervalRevisions sync.Map

func (l *load) compact(number int) {
	intervalRevisions.Store(number, l.history.latest())
	revision, isKnown := intervalRevisions.LoadAndDelete(number - intervalsKept)
	if !isKnown {
		return
	}
	retry("a compaction", l.admins, func(ctx context.Context, client *clientv3.Client) error {
		// An attempt that timed out may have been applied.
		if _, err := client.Compact(ctx, revision.(int64)); !errors.Is(err, rpctypes.ErrCompacted) {
			return err
		}
		return nil
	})
	l.history.forgetBefore(revision.(int64))
	l.stats.add("compaction", 1)
}
