// What a program learns about its machine and its process. A case returns only what is true on every machine.
package main

import (
	"errors"
	"net"
	"os"
	"os/signal"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"
)

func init() {
	register("system", Cases{
		"unknownNameHasNoAddress": func(Message) any {
			addresses, err := net.LookupIP("no-such-host.invalid")
			var lookupError *net.DNSError
			if err != nil && !errors.As(err, &lookupError) {
				panic(err)
			}
			return len(addresses)
		},
		"looksUpLocalhost": func(Message) any {
			return slices.Contains(must(net.LookupHost("localhost")), "127.0.0.1")
		},
		"findsTheLoopbackInterface": func(Message) any {
			return slices.ContainsFunc(must(net.Interfaces()), func(it net.Interface) bool {
				return it.Flags&net.FlagLoopback != 0
			})
		},
		"acceptsAConnection": func(Message) any {
			listener := must(net.Listen("tcp", "127.0.0.1:0"))
			defer listener.Close()
			client := must(net.Dial("tcp", listener.Addr().String()))
			return must(listener.Accept()).RemoteAddr().String() == client.LocalAddr().String()
		},
		"followsTheVariableTz": func(Message) any {
			// Go reads the variable when the program first uses the local time.
			mustSucceed(os.Setenv("TZ", "Asia/Tokyo"))
			return time.Unix(1705348800, 0).Format(time.RFC3339)
		},
		"keepsTheModeAfterChmod": func(Message) any {
			file := createReport(0o600)
			mustSucceed(os.Chmod(file, 0o640))
			return must(os.Stat(file)).Mode().String()
		},
		"createsAnExecutableFile": func(Message) any {
			return must(os.Stat(createReport(0o700))).Mode().String()
		},
		"keepsTheTimeAfterChtimes": func(Message) any {
			file := createReport(0o600)
			mustSucceed(os.Chtimes(file, time.Unix(1e9, 0), time.Unix(1.5e9, 0)))
			return must(os.Stat(file)).ModTime().Unix()
		},
		"tellsFilesApart": func(Message) any {
			first, second := createReport(0o600), createReport(0o600)
			info := must(os.Stat(first))
			return []bool{os.SameFile(info, must(os.Stat(first))), os.SameFile(info, must(os.Stat(second)))}
		},
		"findsItsUser": func(Message) any {
			return must(user.Current()).Uid == strconv.Itoa(os.Getuid())
		},
		"receivesItsOwnSignal": func(Message) any {
			signals := make(chan os.Signal, 1)
			signal.Notify(signals, syscall.SIGTERM)
			mustSucceed(must(os.FindProcess(os.Getpid())).Signal(syscall.SIGTERM))
			select {
			case received := <-signals:
				return received.String()
			case <-time.After(2 * time.Second):
				return "no signal"
			}
		},
	})
}

func createReport(mode os.FileMode) string {
	file := filepath.Join(must(os.MkdirTemp("", "system-")), "report.txt")
	mustSucceed(os.WriteFile(file, []byte("total: 3"), mode))
	return file
}

func mustSucceed(err error) {
	if err != nil {
		panic(err)
	}
}
