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
)

type totals struct {
	Requests int     `json:"requests"`
	Seconds  float64 `json:"seconds"`
}

type report struct {
	Plain      totals  `json:"plain"`
	Compacting totals  `json:"compacting"`
	P99Ms      float64 `json:"p99Ms"`
}

type results struct {
	mutex     sync.Mutex
	latencies []time.Duration
	totals    [2]totals
	phase     int
	since     time.Time
}

func newResults() *results {
	return &results{since: time.Now()}
}

func (r *results) add(latency time.Duration) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.latencies = append(r.latencies, latency)
	r.totals[r.phase].Requests++
}

func (r *results) setPhase(phase int) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.countTime()
	r.phase = phase
}

// Returns the results since the last call.
func (r *results) take() report {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.countTime()
	slices.Sort(r.latencies)
	p99 := r.latencies[len(r.latencies)*99/100]
	taken := report{Plain: r.totals[plain], Compacting: r.totals[compacting], P99Ms: p99.Seconds() * 1000}
	r.latencies, r.totals = nil, [2]totals{}
	return taken
}

func (r *results) countTime() {
	now := time.Now()
	r.totals[r.phase].Seconds += now.Sub(r.since).Seconds()
	r.since = now
}
