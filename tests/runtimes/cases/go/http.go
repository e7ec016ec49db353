// Requests with net/http, and the helpers that other topics use for their requests.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"
)

func init() {
	register("http", Cases{
		"sendsJSONWithToken":         sendsJSONWithToken,
		"followsRedirect":            followsRedirect,
		"unpacksGzipResponse":        unpacksGzipResponse,
		"timesOutSlowRequest":        timesOutSlowRequest,
		"keepsRequestedGzipPacked":   keepsRequestedGzipPacked,
		"usesTransportWithDialer":    usesTransportWithDialer,
		"refusesServerInDialer":      refusesServerInDialer,
		"choosesServerInDialer":      choosesServerInDialer,
		"sendsBodiesOfManySizes":     sendsBodiesOfManySizes,
		"keepsConcurrentBodiesApart": keepsConcurrentBodiesApart,
	})
}

func serverURL(path string) string {
	return os.Getenv("SERVER_URL") + path
}

func readBody(response *http.Response) string {
	defer response.Body.Close()
	return string(must(io.ReadAll(response.Body)))
}

func post(url, body string) string {
	return readBody(must(http.Post(url, "text/plain", strings.NewReader(body))))
}

func sendsJSONWithToken(Message) any {
	request := must(http.NewRequest(http.MethodPut, serverURL("/echo"), strings.NewReader(`{"order":1042}`)))
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer token")

	client := http.Client{Timeout: 30 * time.Second}
	response := must(client.Do(request))
	return []any{response.Status, response.Header.Values("Set-Cookie"), readBody(response)}
}

func followsRedirect(Message) any {
	return post(serverURL("/redirect?status=307&to=/echo"), "order 1042")
}

func unpacksGzipResponse(Message) any {
	return readBody(must(http.Get(serverURL("/gzip"))))
}

func timesOutSlowRequest(Message) any {
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()

	request := must(http.NewRequestWithContext(ctx, http.MethodGet, serverURL("/never"), nil))
	response, err := http.DefaultClient.Do(request)
	if errors.Is(err, context.DeadlineExceeded) {
		return "timed out"
	}
	return readBody(must(response, err))
}

func keepsRequestedGzipPacked(Message) any {
	request := must(http.NewRequest(http.MethodGet, serverURL("/gzip"), nil))
	request.Header.Set("Accept-Encoding", "gzip")
	return fmt.Sprintf("%x", readBody(must(http.DefaultClient.Do(request))))
}

// The AWS SDK has such a transport.
func usesTransportWithDialer(Message) any {
	client := http.Client{Transport: &http.Transport{
		Proxy:           http.ProxyFromEnvironment,
		DialContext:     (&net.Dialer{}).DialContext,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12},
	}}
	return readBody(must(client.Get(serverURL("/echo"))))
}

func getWithDialer(dial func(context.Context, string, string) (net.Conn, error)) (*http.Response, error) {
	client := http.Client{Transport: &http.Transport{DialContext: dial}}
	return client.Get(serverURL("/echo"))
}

func refusesServerInDialer(Message) any {
	forbidden := errors.New("not on the list")
	_, err := getWithDialer(func(context.Context, string, string) (net.Conn, error) { return nil, forbidden })
	return errors.Is(err, forbidden)
}

func choosesServerInDialer(Message) any {
	return readBody(must(getWithDialer(func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			if _, err := http.ReadRequest(bufio.NewReader(server)); err == nil {
				must(io.WriteString(server, "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nlocal"))
			}
		}()
		return client, nil
	})))
}

// A handler streams the bodies above 64 KiB.
func sendsBodiesOfManySizes(Message) any {
	digits := strings.Repeat("0123456789", 30_000)
	isEchoed := map[int]bool{}
	for _, size := range []int{0, 1, 64<<10 - 1, 64 << 10, 64<<10 + 1, len(digits)} {
		isEchoed[size] = post(serverURL("/mirror"), digits[:size]) == digits[:size]
	}
	return isEchoed
}

// The garbage collector runs before each goroutine reads its response.
func keepsConcurrentBodiesApart(Message) any {
	var isEchoed [8]bool
	var group sync.WaitGroup
	for number := range isEchoed {
		group.Go(func() {
			sent := strings.Repeat(fmt.Sprint(number), 1000)
			response := must(http.Post(serverURL("/mirror"), "text/plain", strings.NewReader(sent)))
			runtime.GC()
			isEchoed[number] = readBody(response) == sent
		})
	}
	group.Wait()
	return isEchoed
}
