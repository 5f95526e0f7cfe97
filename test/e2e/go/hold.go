package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// hold keeps leases alive with one client, and so on one stream. It prints a line when all were renewed once. When its input
// ends, it prints how many the client has given up, because they expired or a TTL passed without a response.
func hold(args []string) {
	flags := flag.NewFlagSet("hold", flag.ExitOnError)
	endpoints := flags.String("endpoints", "", "the members, as HOST:PORT,...")
	caFile := flags.String("cacert", "", "the CA's certificate")
	user := flags.String("user", "", "NAME:PASSWORD")
	ttl := flags.Int64("ttl", 10, "the TTL in seconds")
	count := flags.Int("leases", 1, "the number of leases")
	flags.Parse(args)
	trusted, err := os.ReadFile(*caFile)
	exitOn(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(trusted)
	name, password, _ := strings.Cut(*user, ":")
	client, err := clientv3.New(clientv3.Config{
		DialTimeout: time.Minute,
		Endpoints:   strings.Split(*endpoints, ","),
		TLS:         &tls.Config{RootCAs: roots},
		Username:    name,
		Password:    password,
		Logger:      zap.NewNop(),
	})
	exitOn(err)
	// Opening the stream takes a login, which a short lease may not outlive on a slow member.
	opener, err := client.Grant(context.Background(), 600)
	exitOn(err)
	opened, err := client.KeepAlive(context.Background(), opener.ID)
	exitOn(err)
	<-opened
	var lost atomic.Int64
	var granted sync.WaitGroup
	for range *count {
		granted.Add(1)
		go func() {
			lease, err := client.Grant(context.Background(), *ttl)
			exitOn(err)
			responses, err := client.KeepAlive(context.Background(), lease.ID)
			exitOn(err)
			<-responses
			granted.Done()
			for range responses {
			}
			lost.Add(1)
		}()
	}
	granted.Wait()
	_, err = client.Revoke(context.Background(), opener.ID)
	exitOn(err)
	fmt.Println("holding")
	io.Copy(io.Discard, os.Stdin)
	fmt.Println(lost.Load())
}

func exitOn(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
