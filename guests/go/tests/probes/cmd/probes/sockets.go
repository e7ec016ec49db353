package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net"
	"os"
	"strings"
	"syscall"
	"time"
)

var (
	echoServer = os.Getenv("ECHO")
	// The probe "keep" opens these two connections, and leaves them open for the next message. A goroutine reads from
	// watchedConn, and stores its error in watcherErr.
	idleConn, watchedConn *net.TCPConn
	watcherErr            error
)

// socketProbes each exercise the package net against an echo server, and return a text that the test checks.
var socketProbes = map[string]func() string{
	"tcp-duplex":      duplex,
	"tcp-interrupt":   interrupt,
	"tcp-names":       names,
	"tcp-lookup":      ungrantedName,
	"tcp-unsupported": unsupported,
	"tcp-denied":      deniedSocket,
	"tcp-reuse":       func() string { return echo(idleConn) + " " + fmt.Sprint(watcherErr) },
	"tcp-closed":      closedSocket,
}

func dialEcho() *net.TCPConn { return must(net.Dial("tcp", echoServer)).(*net.TCPConn) }

func echo(conn net.Conn) string {
	if _, err := io.WriteString(conn, "hello"); err != nil {
		return err.Error()
	}
	return string(must(io.ReadAll(io.LimitReader(conn, 5))))
}

func keepSockets() {
	idleConn, watchedConn, watcherErr = dialEcho(), dialEcho(), nil
	go func() { _, watcherErr = watchedConn.Read(make([]byte, 1)) }()
	echo(idleConn)
}

func closedSocket() string {
	seen := watcherErr
	count, err := io.WriteString(idleConn, "hello")
	return fmt.Sprint(seen, count, errors.Is(err, syscall.ECONNRESET))
}

// duplex writes and reads at the same time, and transfers more than fits into the instance's memory.
func duplex() string {
	conn := dialEcho()
	defer conn.Close()
	sent, received := make([]byte, 1<<20), make([]byte, 1<<20)
	rand.New(rand.NewSource(1)).Read(sent)
	go func() {
		for range 40 {
			conn.Write(sent)
		}
		conn.CloseWrite()
	}()

	for count := 0; ; count++ {
		if _, err := io.ReadFull(conn, received); err != nil || !bytes.Equal(sent, received) {
			return fmt.Sprint(count, err)
		}
	}
}

func interrupt() string {
	conn := dialEcho()
	time.AfterFunc(5*time.Millisecond, func() { conn.SetDeadline(time.Now().Add(5 * time.Millisecond)) })
	_, expired := conn.Read(make([]byte, 1))
	conn.SetDeadline(time.Time{})
	answer := echo(conn)

	time.AfterFunc(5*time.Millisecond, func() { conn.Close() })
	_, closed := conn.Read(make([]byte, 1))

	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_, canceled := new(net.Dialer).DialContext(ctx, "tcp", echoServer)
	return fmt.Sprintln(os.IsTimeout(expired), answer, errors.Is(closed, net.ErrClosed), errors.Is(canceled, context.Canceled))
}

func names() string {
	name, port, _ := net.SplitHostPort(echoServer)
	conn := must(net.Dial("tcp", net.JoinHostPort(must(net.LookupIP(name))[0].String(), port))).(*net.TCPConn)
	defer conn.Close()
	return fmt.Sprintln(must(net.LookupHost(name)), echo(conn), conn.SetKeepAlive(true), conn.RemoteAddr())
}

func ungrantedName() string {
	const name = "no-such-host.invalid"
	_, ip := net.LookupIP(name)
	_, host := net.LookupHost(name)
	_, address := net.ResolveTCPAddr("tcp", name+":80")
	_, dialing := net.Dial("tcp", name+":80")
	return fmt.Sprint(strings.Count(fmt.Sprint(ip, host, address), "add it to `grants.tcp`"), " refused, ",
		strings.Contains(dialing.Error(), name+":80 is not granted"))
}

func unsupported() string {
	_, listening := net.Listen("tcp", ":8080")
	_, udp := net.Dial("udp", echoServer)
	_, unix := net.Dial("unix", "/tmp/socket")
	_, records := net.LookupTXT("example.com")
	return fmt.Sprint(strings.Count(fmt.Sprint(listening, udp, unix, records), ": handlers "), " explained")
}

func deniedSocket() string {
	_, err := net.Dial("tcp", "example.com:6379")
	return fmt.Sprint(err)
}
