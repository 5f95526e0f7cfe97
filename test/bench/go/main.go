// Sends the requests of kube-apiserver to etcd members, at a fraction of its CPU time: it does not decode watch events
// or lists. It prints one line of JSON at the end of each period, and exits with 1 when a request fails or a watch
// misses a revision. ../kubernetes.ts runs it.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

var (
	endpoints    = flag.String("endpoints", "", "the members, as HOST:PORT,...")
	caFile       = flag.String("cacert", "", "the CA's certificate; without it, there is no TLS")
	certFile     = flag.String("cert", "", "the client's certificate")
	keyFile      = flag.String("key", "", "the client's private key")
	objects      = flag.String("objects", "", "a directory with the stored values pod, lease and event")
	podCount     = flag.Int("pods", 10_000, "the number of Pods")
	inFlight     = flag.Int("in-flight", 32, "the number of writers; with 0, it only watches, until its input ends")
	period       = flag.Duration("period", time.Minute, "the time that one line of output covers")
	periodCount  = flag.Int("periods", 2, "the number of periods")
	compactEvery = flag.Duration("compact-every", 20*time.Second, "the compaction interval")
	rate         = flag.Int("rate", 0, "if set, it first creates all Pods, and then only updates this many a second and compacts")
	valueBytes   = flag.Int("value-bytes", 0, "if set, it only sends puts of this size, in turns that its input asks for")
	listEvery    = flag.Duration("list-every", 20*time.Second, "the interval of paged lists of all Pods")
)

// Nothing is cancelled: the process exits when it is done.
var ctx = context.Background()

func main() {
	flag.Parse()
	members := connect()
	output := json.NewEncoder(os.Stdout)
	if *valueBytes > 0 {
		putInTurns(members, output)
		return
	}
	var watchers []*watcher
	for _, member := range members {
		if *rate == 0 {
			watchers = append(watchers, startWatcher(member))
		}
	}
	check(output.Encode("started"))
	if *inFlight == 0 {
		must(io.Copy(io.Discard, os.Stdin))
	} else {
		load := startLoad(members)
		for range *periodCount {
			time.Sleep(*period)
			check(output.Encode(load.results.take()))
		}
		load.stop()
	}
	revision := currentRevision(members[0])
	for _, watcher := range watchers {
		watcher.await(revision)
	}
}

func connect() []*grpc.ClientConn {
	transport := insecure.NewCredentials()
	if *caFile != "" {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(must(os.ReadFile(*caFile)))
		certificate := must(tls.LoadX509KeyPair(*certFile, *keyFile))
		transport = credentials.NewTLS(&tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}})
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(transport),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<31-1), grpc.WaitForReady(true)),
	}
	var members []*grpc.ClientConn
	for endpoint := range strings.SplitSeq(*endpoints, ",") {
		members = append(members, must(grpc.NewClient(endpoint, options...)))
	}
	return members
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
