// An application on etcd's own client: it writes numbered keys, watches them and holds a lease, once through a Service and once
// through the host names of single members. It also samples the member list.
// GET :8080 checks what became of all that, and returns it as JSON.
//
// ENDPOINTS has the Service's URL and then those of the members. CA_FILE is set for https.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/metadata"
)

const leaseSeconds = 30

type user struct {
	sync.Mutex
	prefix       string
	client       *clientv3.Client
	lease        clientv3.LeaseID
	acknowledged int
	watched      int
	longestWait  time.Duration
	fewestVoters int
	problems     []string
}

type report struct {
	Acknowledged  int      `json:"acknowledged"`
	LongestWaitMs int64    `json:"longestWaitMs"`
	FewestVoters  int      `json:"fewestVoters"`
	Problems      []string `json:"problems"`
	// The IDs of the members that respond at the endpoints, to a token from before the migration, or to a new one with ?token=new.
	MemberIDs []string `json:"memberIds"`
}

func main() {
	endpoints := strings.Split(os.Getenv("ENDPOINTS"), ",")
	users := []*user{start("service/", endpoints[:1]), start("members/", endpoints[1:])}
	logIn := func() string {
		return must(users[0].client.Authenticate(context.Background(), "root", os.Getenv("PASSWORD"))).Token
	}
	firstToken := logIn()
	http.HandleFunc("/", func(w http.ResponseWriter, request *http.Request) {
		token := firstToken
		if request.URL.Query().Get("token") == "new" {
			token = logIn()
		}
		result := report{FewestVoters: math.MaxInt, Problems: []string{}}
		for _, one := range users {
			one.check(&result)
		}
		for _, endpoint := range endpoints {
			id, err := respondent(endpoint, token)
			if err != nil {
				id = err.Error()
			}
			result.MemberIDs = append(result.MemberIDs, id)
		}
		_ = json.NewEncoder(w).Encode(result)
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}

func configOf(endpoints []string) clientv3.Config {
	config := clientv3.Config{Endpoints: endpoints, DialTimeout: time.Minute, Logger: zap.NewNop()}
	if file := os.Getenv("CA_FILE"); file != "" {
		config.TLS = must(transport.TLSInfo{TrustedCAFile: file}.ClientConfig())
	}
	return config
}

func start(prefix string, endpoints []string) *user {
	ctx := context.Background()
	config := configOf(endpoints)
	config.Username, config.Password = "root", os.Getenv("PASSWORD")
	u := &user{prefix: prefix, client: must(clientv3.New(config))}
	if os.Getenv("FILL") != "" {
		fill(u.client)
	}
	u.lease = must(u.client.Grant(ctx, leaseSeconds)).ID
	first := must(u.client.Put(ctx, "lease/"+prefix, "held", clientv3.WithLease(u.lease)))
	renewals := must(u.client.KeepAlive(ctx, u.lease))
	go func() {
		for range renewals {
		}
		u.fail("the renewals of the lease ended")
	}()
	go u.watch(first.Header.Revision)
	go u.write()
	u.fewestVoters = must(u.voters())
	go u.sampleVoters()
	return u
}

// fill makes the Raft log so long that a new member gets a snapshot.
func fill(client *clientv3.Client) {
	var group sync.WaitGroup
	for lane := range 100 {
		group.Go(func() {
			for i := range 32 {
				// So many writes at once can time out on a busy machine. Only their number matters.
				for {
					if _, err := client.Put(context.Background(), fmt.Sprintf("fill/%d/%d", lane, i), "x"); err == nil {
						break
					}
				}
			}
		})
	}
	group.Wait()
}

// write creates each key exactly once, however often it has to try.
func (u *user) write() {
	for number := 0; ; number++ {
		key, began := fmt.Sprintf("%s%08d", u.prefix, number), time.Now()
		for {
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			isNew := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
			_, err := u.client.Txn(ctx).If(isNew).Then(clientv3.OpPut(key, "x")).Commit()
			cancel()
			if err == nil {
				break
			}
			log.Printf("%s: %v", key, err)
			time.Sleep(100 * time.Millisecond)
		}
		u.Lock()
		u.acknowledged, u.longestWait = number+1, max(u.longestWait, time.Since(began))
		u.Unlock()
		time.Sleep(200 * time.Millisecond)
	}
}

// sampleVoters skips a request that fails, because write measures the availability.
func (u *user) sampleVoters() {
	for range time.Tick(500 * time.Millisecond) {
		if count, err := u.voters(); err == nil {
			u.Lock()
			u.fewestVoters = min(u.fewestVoters, count)
			u.Unlock()
		}
	}
}

func (u *user) voters() (int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	list, err := u.client.MemberList(ctx)
	if err != nil {
		return 0, err
	}
	count := 0
	for _, member := range list.Members {
		if !member.IsLearner {
			count++
		}
	}
	return count, nil
}

// watch opens one watch and never another. The client resumes it by itself.
func (u *user) watch(revision int64) {
	for response := range u.client.Watch(context.Background(), u.prefix, clientv3.WithPrefix(), clientv3.WithRev(revision)) {
		if response.Err() != nil {
			u.fail("the watch failed: " + response.Err().Error())
		}
		for _, event := range response.Events {
			u.Lock()
			expected := fmt.Sprintf("%s%08d", u.prefix, u.watched)
			u.watched++
			u.Unlock()
			if string(event.Kv.Key) != expected {
				u.fail(fmt.Sprintf("the watch sent %s instead of %s", event.Kv.Key, expected))
			}
		}
	}
	u.fail("the watch ended")
}

func (u *user) fail(problem string) {
	u.Lock()
	defer u.Unlock()
	if len(u.problems) < 5 {
		u.problems = append(u.problems, u.prefix+": "+problem)
	}
}

func (u *user) counts() (acknowledged, watched int) {
	u.Lock()
	defer u.Unlock()
	return u.acknowledged, u.watched
}

func (u *user) check(result *report) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	acknowledged, watched := u.counts()
	for ; watched < acknowledged && ctx.Err() == nil; _, watched = u.counts() {
		time.Sleep(100 * time.Millisecond)
	}
	if watched < acknowledged {
		u.fail(fmt.Sprintf("the watch sent %d of %d events", watched, acknowledged))
	}
	end := clientv3.WithRange(fmt.Sprintf("%s%08d", u.prefix, acknowledged))
	if keys, err := u.client.Get(ctx, u.prefix, end, clientv3.WithCountOnly()); err != nil || keys.Count != int64(acknowledged) {
		u.fail(fmt.Sprintf("not all %d acknowledged keys are there: %v %v", acknowledged, keys, err))
	}
	if lease, err := u.client.TimeToLive(ctx, u.lease, clientv3.WithAttachedKeys()); err != nil || len(lease.Keys) != 1 {
		u.fail(fmt.Sprintf("the lease is lost: %v %v", lease, err))
	}
	u.Lock()
	defer u.Unlock()
	result.Acknowledged += acknowledged
	result.LongestWaitMs = max(result.LongestWaitMs, u.longestWait.Milliseconds())
	result.FewestVoters = min(result.FewestVoters, u.fewestVoters)
	result.Problems = append(result.Problems, u.problems...)
}

// respondent opens a new connection, and reads with a token alone.
func respondent(endpoint, token string) (string, error) {
	client := must(clientv3.New(configOf([]string{endpoint})))
	defer client.Close()
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(context.Background(), "token", token), 10*time.Second)
	defer cancel()
	response, err := etcdserverpb.NewKVClient(client.ActiveConnection()).Range(ctx, &etcdserverpb.RangeRequest{Key: []byte("x")})
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%x", response.Header.MemberId), nil
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
