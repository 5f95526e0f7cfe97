// Command clientv3-values moves large values the way programs written in Go do, all over one connection. The last part
// of a key is the SHA-256 of its value, so that every reader knows whether a value is whole.
//
//	clientv3-values ENDPOINT write PREFIX COUNT BYTES
//	clientv3-values ENDPOINT read PREFIX COUNT
//	clientv3-values ENDPOINT quiet PREFIX COUNT CHECK
//
// "quiet" runs the read check of that number twice, each time after a period of small responses. It prints a JSON line
// for each check.
package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

const patience = 3 * time.Minute

type check struct {
	name string
	run  func(ctx context.Context, client *clientv3.Client) error
}

type outcome struct {
	Name  string `json:"name"`
	Error string `json:"error,omitempty"`
	Ms    int64  `json:"ms"`
}

func main() {
	if len(os.Args) < 5 {
		fail("usage: clientv3-values ENDPOINT write PREFIX COUNT BYTES, or ENDPOINT read PREFIX COUNT")
	}
	prefix, count := os.Args[3], number(os.Args[4])
	checks := readChecks(prefix, count)
	if os.Args[2] == "write" {
		checks = []check{writeCheck(prefix, count, number(os.Args[5]))}
	}
	if os.Args[2] == "quiet" {
		chosen := checks[number(os.Args[5])]
		checks = []check{smallResponses, chosen, smallResponses, chosen}
	}

	var connections atomic.Int32
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		connections.Add(1)
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	client, err := clientv3.New(clientv3.Config{
		Endpoints:          []string{os.Args[1]},
		MaxCallSendMsgSize: 64 << 20,
		DialOptions:        []grpc.DialOption{grpc.WithContextDialer(dial)},
	})
	if err != nil {
		fail(err.Error())
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, c := range checks {
		started := time.Now()
		err := c.run(ctx, client)
		report(c.name, err, time.Since(started))
	}
	report("one connection carried it all", expect("connections", int(connections.Load()), 1), 0)
}

// The member delays the acknowledgements of the client's bandwidth pings meanwhile.
var smallResponses = check{"small responses", func(ctx context.Context, client *clientv3.Client) error {
	for end := time.Now().Add(2500 * time.Millisecond); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if _, err := client.Get(ctx, "absent"); err != nil {
			return err
		}
	}
	return nil
}}

func writeCheck(prefix string, count, size int) check {
	return check{fmt.Sprintf("%d puts of %d bytes at once", count, size), func(ctx context.Context, client *clientv3.Client) error {
		errs := make(chan error, count)
		for range count {
			value := make([]byte, size)
			rand.Read(value)
			go func() {
				_, err := client.Put(ctx, prefix+digest(value), string(value))
				errs <- err
			}()
		}
		var all error
		for range count {
			all = errors.Join(all, <-errs)
		}
		return all
	}}
}

func readChecks(prefix string, count int) []check {
	return []check{
		{"a range", func(ctx context.Context, client *clientv3.Client) error {
			got, err := client.Get(ctx, prefix, clientv3.WithPrefix())
			if err != nil {
				return err
			}
			for _, kv := range got.Kvs {
				err = errors.Join(err, whole(prefix, kv.Key, kv.Value))
			}
			return errors.Join(err, expect("keys", len(got.Kvs), count))
		}},
		{"a watch from the first revision", func(ctx context.Context, client *clientv3.Client) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			events := 0
			for answer := range client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(1)) {
				if err := answer.Err(); err != nil {
					return err
				}
				for _, event := range answer.Events {
					if err := whole(prefix, event.Kv.Key, event.Kv.Value); err != nil {
						return err
					}
				}
				events += len(answer.Events)
				if events >= count {
					break
				}
			}
			return expect("events", events, count)
		}},
		{"a snapshot", func(ctx context.Context, client *clientv3.Client) error {
			stream, err := client.Snapshot(ctx)
			if err != nil {
				return err
			}
			defer stream.Close()
			bytes, err := io.ReadAll(stream)
			if err != nil {
				return err
			}
			end := max(0, len(bytes)-sha256.Size)
			return expect("digest behind the file", hex.EncodeToString(bytes[end:]), digest(bytes[:end]))
		}},
	}
}

func whole(prefix string, key, value []byte) error {
	return expect("digest of a value", digest(value), strings.TrimPrefix(string(key), prefix))
}

func digest(bytes []byte) string {
	sum := sha256.Sum256(bytes)
	return hex.EncodeToString(sum[:])
}

// expect turns a wrong value into an error that shows both.
func expect[T comparable](what string, got, want T) error {
	if got == want {
		return nil
	}
	return fmt.Errorf("%s: got %v, expected %v", what, got, want)
}

func report(name string, err error, took time.Duration) {
	line := outcome{Name: name, Ms: took.Milliseconds()}
	if err != nil {
		line.Error = err.Error()
	}
	text, _ := json.Marshal(line)
	fmt.Println(string(text))
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	if err != nil {
		fail(err.Error())
	}
	return value
}

func fail(text string) {
	fmt.Fprintln(os.Stderr, text)
	os.Exit(2)
}
