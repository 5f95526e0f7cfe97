// Collects the latencies of writes, and their rate with and without a running compaction.
package main

import (
	"slices"
	"sync"
	"time"
)

const (
	plain = iota
	compacting
	listing
)

type totals struct {
	Requests int     `json:"requests"`
	Seconds  float64 `json:"seconds"`
}

type report struct {
	Plain      totals  `json:"plain"`
	Compacting totals  `json:"compacting"`
	Listing    totals  `json:"listing"`
	P99Ms      float64 `json:"p99Ms"`
}

type results struct {
	mutex     sync.Mutex
	latencies []time.Duration
	totals    [3]totals
	phase     int
	isListing bool
	since     time.Time
}

func newResults() *results {
	return &results{since: time.Now()}
}

func (r *results) add(latency time.Duration) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.latencies = append(r.latencies, latency)
	r.current().Requests++
}

func (r *results) setPhase(phase int) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.countTime()
	r.phase = phase
}

func (r *results) setListing(isListing bool) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.countTime()
	r.isListing = isListing
}

// A list slows the writes too, so its time counts neither as plain nor as compacting.
func (r *results) current() *totals {
	if r.isListing {
		return &r.totals[listing]
	}
	return &r.totals[r.phase]
}

// Returns the results since the last call.
func (r *results) take() report {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.countTime()
	slices.Sort(r.latencies)
	p99 := r.latencies[len(r.latencies)*99/100]
	taken := report{Plain: r.totals[plain], Compacting: r.totals[compacting], Listing: r.totals[listing], P99Ms: p99.Seconds() * 1000}
	r.latencies, r.totals = nil, [3]totals{}
	return taken
}

func (r *results) countTime() {
	now := time.Now()
	r.current().Seconds += now.Sub(r.since).Seconds()
	r.since = now
}
