// The load of the soak test, sent through etcd's Go client and checked by the validator of etcd's robustness suite.
//
// It runs until its standard input is closed, prints one line of JSON for each interval, and exits with 1 at the first
// violation.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	endpoints    = flag.String("endpoints", "", "client URLs, separated by commas")
	certificates = flag.String("certificates", "", "folder with ca.crt, and NAME.crt and NAME.key for root and apiserver")
	password     = flag.String("password", "", "password of the user apiserver")
	plant        = flag.String("plant", "", "a fault that the check must find: stale-read or watch-gap")
)

const (
	requestTimeout = 2 * time.Second
	// Longer than any injected fault, including the recovery from it.
	recoveryTimeout = 3 * time.Minute
	reportInterval  = 10 * time.Second
)

func main() {
	flag.Parse()
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		io.Copy(io.Discard, os.Stdin)
		stop()
	}()

	load := &load{urls: strings.Split(*endpoints, ","), stats: newStats()}
	for _, url := range load.urls {
		load.clients = append(load.clients, must(connect(url, "apiserver", "")))
		load.admins = append(load.admins, must(connect(url, "root", "")))
	}
	load.history = followHistory(load.clients, load.fence())

	var running sync.WaitGroup
	running.Go(func() { every(ctx, roundDuration, load.runRound) })
	running.Go(func() { every(ctx, time.Second, load.useLease) })
	running.Go(func() { every(ctx, time.Second, load.useNewConnection) })
	running.Go(func() { every(ctx, time.Second, load.requestProgress) })
	running.Go(func() { every(ctx, compactionInterval, load.compact) })
	running.Go(func() { every(ctx, reportInterval, func(int) { load.stats.print() }) })
	running.Wait()
	load.history.awaitAll(load.fence())
	load.stats.print()
}

type load struct {
	urls []string
	// One for each member.
	clients, admins []*clientv3.Client
	history         *history
	stats           *stats
}

// every starts work at each interval, without waiting for earlier work. After ctx ends, it waits for all of it.
func every(ctx context.Context, interval time.Duration, work func(number int)) {
	var running sync.WaitGroup
	defer running.Wait()
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for number := 0; ; number++ {
		running.Go(func() { work(number) })
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// retry sends a request to each member in turn until it succeeds.
func retry(what string, clients []*clientv3.Client, request func(context.Context, *clientv3.Client) error) {
	deadline := time.Now().Add(recoveryTimeout)
	for attempt := 0; ; attempt++ {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		err := request(ctx, clients[attempt%len(clients)])
		cancel()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			fail("%s still fails after %s: %v", what, recoveryTimeout, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// fence returns a revision that follows every write that has been applied so far.
func (l *load) fence() (revision int64) {
	retry("a put", l.clients, func(ctx context.Context, client *clientv3.Client) error {
		response, err := client.Put(ctx, "/registry/fence", "")
		if err == nil {
			revision = response.Header.Revision
		}
		return err
	})
	return revision
}

// connect reads the certificates for each handshake, because they are rotated.
func connect(url, user, password string) (*clientv3.Client, error) {
	file := func(name string) string { return filepath.Join(*certificates, name) }
	config := clientv3.Config{
		Endpoints:            []string{url},
		Logger:               zap.NewNop(),
		DialTimeout:          requestTimeout,
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: 10 * time.Second,
		TLS: &tls.Config{
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
				pair, err := tls.LoadX509KeyPair(file(user+".crt"), file(user+".key"))
				return &pair, err
			},
			// The built-in verification cannot change its roots. VerifyConnection replaces it.
			InsecureSkipVerify: true,
			VerifyConnection: func(state tls.ConnectionState) error {
				roots := x509.NewCertPool()
				roots.AppendCertsFromPEM(must(os.ReadFile(file("ca.crt"))))
				_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots})
				return err
			},
		},
	}
	if password != "" {
		config.Username, config.Password = user, password
	}
	return clientv3.New(config)
}

// stats holds the figures of the current interval.
type stats struct {
	sync.Mutex
	counts, errors map[string]int
	latencies      map[string][]time.Duration
}

func newStats() *stats {
	return &stats{counts: map[string]int{}, errors: map[string]int{}, latencies: map[string][]time.Duration{}}
}

func (s *stats) add(name string, count int) {
	s.Lock()
	defer s.Unlock()
	s.counts[name] += count
}

// record counts a request that began at the given time, and reports whether it succeeded.
func (s *stats) record(name string, began time.Time, err error) bool {
	s.Lock()
	defer s.Unlock()
	if err != nil {
		s.errors[fmt.Sprintf("%s: %.80s", name, err)]++
		return false
	}
	s.counts[name]++
	s.latencies[name] = append(s.latencies[name], time.Since(began))
	return true
}

func (s *stats) print() {
	s.Lock()
	defer s.Unlock()
	p99Ms := map[string]float64{}
	for name, latencies := range s.latencies {
		slices.Sort(latencies)
		p99Ms[name] = latencies[len(latencies)*99/100].Seconds() * 1000
	}
	json.NewEncoder(os.Stdout).Encode(map[string]any{"counts": s.counts, "errors": s.errors, "p99Ms": p99Ms})
	clear(s.counts)
	clear(s.errors)
	clear(s.latencies)
}

func fail(format string, args ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
	os.Exit(1)
}

func must[T any](value T, err error) T {
	if err != nil {
		fail("%v", err)
	}
	return value
}
