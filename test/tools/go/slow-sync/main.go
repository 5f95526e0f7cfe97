// slow-sync DELAY PROGRAM [ARGUMENT...] becomes the program, and delays each of its fsync and fdatasync calls. With
// SLOW_SYNC_WRITES=1, it also delays each pwrite to a file that was opened with O_DSYNC.
//
// A seccomp filter hands only these calls to a child process, which waits and then lets the kernel run them. So Go and
// Node programs are treated alike, and other system calls and signals keep their speed. A filter cannot see a file's
// flags, so with SLOW_SYNC_WRITES every pwrite takes that detour. It needs Linux 5.19.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
	"unsafe"
)

// The values are those of linux/seccomp.h and linux/prctl.h.
const (
	setNoNewPrivileges = 38
	setModeFilter      = 1
	flagNewListener    = 1 << 3
	flagIgnoreSignals  = 1 << 5
	returnAllow        = 0x7fff0000
	returnNotify       = 0x7fc00000
	ioctlReceive       = 0xc0502100
	ioctlSend          = 0xc0182101
	flagContinue       = 1
)

// More syncs than this at the same time wait for each other.
const syncsAtOnce = 8
const supervisorFlag = "--supervisor"

type notification struct {
	id   uint64
	pid  uint32
	_    uint32
	call int32
	_    [12]byte
	args [6]uint64
}

type response struct {
	id    uint64
	value int64
	errno int32
	flags uint32
}

// The filter and the child's death signal belong to the thread that calls exec.
func init() { runtime.LockOSThread() }

func main() {
	if len(os.Args) < 3 {
		check(fmt.Errorf("expected DELAY PROGRAM [ARGUMENT...]"))
	}
	delay, err := time.ParseDuration(os.Args[1])
	check(err)
	if os.Args[2] == supervisorFlag {
		supervise(delay)
	}
	program, err := exec.LookPath(os.Args[2])
	check(err)
	sockets, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	check(err)
	child := exec.Command("/proc/self/exe", os.Args[1], supervisorFlag)
	child.Stdin = os.NewFile(uintptr(sockets[1]), "socket")
	child.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(child.Start())
	check(syscall.Sendmsg(sockets[0], []byte{0}, syscall.UnixRights(installFilter()), nil, 0))
	check(syscall.Exec(program, os.Args[2:], os.Environ()))
}

// installFilter returns the descriptor from which the calls are read.
func installFilter() int {
	const jumpIfEqual = syscall.BPF_JMP | syscall.BPF_JEQ | syscall.BPF_K
	write := uint32(syscall.SYS_FSYNC)
	if os.Getenv("SLOW_SYNC_WRITES") == "1" {
		write = syscall.SYS_PWRITE64
	}
	filter := []syscall.SockFilter{
		{Code: syscall.BPF_LD | syscall.BPF_W | syscall.BPF_ABS},
		{Code: jumpIfEqual, K: write, Jt: 3},
		{Code: jumpIfEqual, K: syscall.SYS_FDATASYNC, Jt: 2},
		{Code: jumpIfEqual, K: syscall.SYS_FSYNC, Jt: 1},
		{Code: syscall.BPF_RET, K: returnAllow},
		{Code: syscall.BPF_RET, K: returnNotify},
	}
	program := syscall.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := syscall.Syscall6(syscall.SYS_PRCTL, setNoNewPrivileges, 1, 0, 0, 0, 0); errno != 0 {
		check(errno)
	}
	seccomp := map[string]uintptr{"amd64": 317, "arm64": 277}[runtime.GOARCH]
	listener, _, errno := syscall.Syscall(seccomp, setModeFilter, flagNewListener|flagIgnoreSignals, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		check(errno)
	}
	return int(listener)
}

// supervise runs until the program ends, which kills this process.
func supervise(delay time.Duration) {
	control := make([]byte, syscall.CmsgSpace(4))
	_, _, _, _, err := syscall.Recvmsg(0, make([]byte, 1), control, 0)
	check(err)
	messages, err := syscall.ParseSocketControlMessage(control)
	check(err)
	descriptors, err := syscall.ParseUnixRights(&messages[0])
	check(err)
	listener := uintptr(descriptors[0])
	calls := make(chan uint64)
	for range syncsAtOnce {
		go func() {
			for id := range calls {
				// Go's own timers round up to a millisecond.
				left := syscall.NsecToTimespec(delay.Nanoseconds())
				for syscall.Nanosleep(&left, &left) == syscall.EINTR {
				}
				resume(listener, id)
			}
		}()
	}
	for {
		var call notification
		if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, listener, ioctlReceive, uintptr(unsafe.Pointer(&call))); errno != 0 {
			continue
		}
		if call.call == syscall.SYS_PWRITE64 && !isSynchronous(call.pid, call.args[0]) {
			resume(listener, call.id)
		} else {
			calls <- call.id
		}
	}
}

func resume(listener uintptr, id uint64) {
	answer := response{id: id, flags: flagContinue}
	syscall.Syscall(syscall.SYS_IOCTL, listener, ioctlSend, uintptr(unsafe.Pointer(&answer)))
}

// isSynchronous is false if the program has exited meanwhile.
func isSynchronous(pid uint32, descriptor uint64) bool {
	info, _ := os.ReadFile(fmt.Sprintf("/proc/%d/fdinfo/%d", pid, descriptor))
	var position, flags int
	fmt.Sscanf(string(info), "pos:\t%d\nflags:\t%o", &position, &flags)
	return flags&syscall.O_DSYNC != 0
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "slow-sync:", err)
		os.Exit(2)
	}
}
