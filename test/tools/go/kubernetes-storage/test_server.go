// Package testserver replaces k8s.io/apiserver/pkg/storage/etcd3/testserver, which embeds etcd. This one starts the
// program `etcd` from the PATH, so that Kubernetes' storage tests can run against any server.
package testserver

import (
	"context"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.uber.org/zap"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

const startTimeout = 90 * time.Second

// Config has the fields of embed.Config that the tests set.
type Config struct {
	ListenClientUrls            []url.URL
	AdvertiseClientUrls         []url.URL
	ClientTLSInfo               transport.TLSInfo
	WatchProgressNotifyInterval time.Duration
	QuotaBackendBytes           int64
	peerURL                     url.URL
}

// T has the methods that testing.T and Kubernetes' own test contexts share.
type T interface {
	Cleanup(func())
	Errorf(format string, args ...any)
	FailNow()
	Failed() bool
	Fatal(args ...any)
	Helper()
	Logf(format string, args ...any)
	TempDir() string
}

// newConfig returns a configuration with free loopback ports.
func newConfig(t T) *Config {
	var urls [2]url.URL
	for i := range urls {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		defer listener.Close()
		urls[i] = url.URL{Scheme: "http", Host: listener.Addr().String()}
	}
	return &Config{ListenClientUrls: []url.URL{urls[0]}, AdvertiseClientUrls: []url.URL{urls[0]}, peerURL: urls[1]}
}

// RunEtcd starts a server that lives until the test ends, and returns a client of it.
func RunEtcd(t T, changes ...func(*Config)) *kubernetes.Client {
	t.Helper()
	config := newConfig(t)
	for _, change := range changes {
		change(config)
	}
	startServer(t, config)
	tlsConfig, err := config.ClientTLSInfo.ClientConfig()
	check(t, err)
	client, err := kubernetes.New(clientv3.Config{
		Endpoints: []string{config.AdvertiseClientUrls[0].String()},
		TLS:       tlsConfig,
		Logger:    zap.NewNop(),
	})
	check(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	_, err = client.KV.Get(ctx, "ready")
	check(t, err)
	lists := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	client.KV, client.Kubernetes = storagetesting.NewKVRecorder(client.KV, lists), lists
	return client
}

// startServer returns when the client port accepts connections. A gRPC client would back off for a second instead.
func startServer(t T, config *Config) {
	folder := t.TempDir()
	log, err := os.Create(filepath.Join(folder, "log"))
	check(t, err)
	defer log.Close()
	server := exec.Command("etcd", flagsOf(config, filepath.Join(folder, "data"))...)
	server.Stdout, server.Stderr = log, log
	check(t, server.Start())
	exited := make(chan struct{})
	go func() {
		_ = server.Wait()
		close(exited)
	}()
	t.Cleanup(func() {
		select {
		case <-exited:
			t.Errorf("the server exited during the test: %v", server.ProcessState)
		default:
			_ = server.Process.Signal(syscall.SIGKILL)
			<-exited
		}
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			t.Logf("the end of the server's log:\n%s", text[max(0, len(text)-2000):])
		}
	})
	deadline := time.After(startTimeout)
	for {
		if connection, err := net.Dial("tcp", config.ListenClientUrls[0].Host); err == nil {
			connection.Close()
			return
		}
		select {
		case <-exited:
			t.FailNow()
		case <-deadline:
			t.Fatal("the server did not listen within", startTimeout)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func flagsOf(config *Config, dataDir string) []string {
	peer := config.peerURL.String()
	flags := []string{
		"--unsafe-no-fsync",
		"--data-dir", dataDir,
		"--listen-client-urls", config.ListenClientUrls[0].String(),
		"--advertise-client-urls", config.AdvertiseClientUrls[0].String(),
		"--listen-peer-urls", peer,
		"--initial-advertise-peer-urls", peer,
		"--initial-cluster", "default=" + peer,
	}
	if interval := config.WatchProgressNotifyInterval; interval > 0 {
		flags = append(flags, "--watch-progress-notify-interval", interval.String())
	}
	if quota := config.QuotaBackendBytes; quota > 0 {
		flags = append(flags, "--quota-backend-bytes", strconv.FormatInt(quota, 10))
	}
	if files := config.ClientTLSInfo; !files.Empty() {
		flags = append(flags, "--cert-file", files.CertFile, "--key-file", files.KeyFile)
		flags = append(flags, "--trusted-ca-file", files.TrustedCAFile)
	}
	return flags
}

func check(t T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
