// Puts at a fixed rate, in turns, on connections that stay open in between.
package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Reads a number of puts from each line of the input, and prints their latencies in milliseconds. The puts go to the
// members in turn. At first they create all keys in order, as fast as possible. Later ones update random keys.
func putInTurns(members []*grpc.ClientConn, output *json.Encoder) {
	value := make([]byte, *valueBytes)
	must(rand.Read(value))
	put := func(n, key int) {
		request := &pb.PutRequest{Key: fmt.Appendf(nil, "%016d", key), Value: value}
		must(pb.NewKVClient(members[n%len(members)]).Put(ctx, request))
	}
	var writers sync.WaitGroup
	for id := range *inFlight {
		writers.Go(func() {
			for key := id; key < *podCount; key += *inFlight {
				put(key, key)
			}
		})
	}
	writers.Wait()
	check(output.Encode("started"))
	for {
		var count int
		if _, err := fmt.Scanln(&count); err == io.EOF {
			return
		} else {
			check(err)
		}
		latenciesMs := make([]float64, count)
		started, gap := time.Now(), time.Second/time.Duration(*rate)
		for n := range count {
			time.Sleep(time.Until(started.Add(time.Duration(n) * gap)))
			writers.Go(func() {
				sent := time.Now()
				put(n, mathrand.IntN(*podCount))
				latenciesMs[n] = time.Since(sent).Seconds() * 1000
			})
		}
		writers.Wait()
		check(output.Encode(latenciesMs))
	}
}
