// Collects the latencies of writes.
package main

import (
	"slices"
	"sync"
	"time"
)

type report struct {
	Requests int     `json:"requests"`
	Seconds  float64 `json:"seconds"`
	P99Ms    float64 `json:"p99Ms"`
	// The longest time between two responses.
	PauseMs float64 `json:"pauseMs"`
}

type results struct {
	mutex     sync.Mutex
	latencies []time.Duration
	since     time.Time
	last      time.Time
	pause     time.Duration
}

func newResults() *results {
	return &results{since: time.Now(), last: time.Now()}
}

func (r *results) add(latency time.Duration) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.latencies = append(r.latencies, latency)
	r.pause, r.last = max(r.pause, time.Since(r.last)), time.Now()
}

// Returns the results since the last call. It sorts them without the lock, which would delay the writers.
func (r *results) take() report {
	r.mutex.Lock()
	latencies, seconds, pause := r.latencies, time.Since(r.since).Seconds(), r.pause
	r.latencies, r.since, r.pause = nil, time.Now(), 0
	r.mutex.Unlock()
	slices.Sort(latencies)
	return report{Requests: len(latencies), Seconds: seconds, P99Ms: latencies[len(latencies)*99/100].Seconds() * 1000, PauseMs: pause.Seconds() * 1000}
}
