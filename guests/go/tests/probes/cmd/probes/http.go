package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing/iotest"
	"time"
)

var (
	server        = os.Getenv("SERVER")
	answerAtStart = text(http.Get(server + "/hello"))
)

// httpProbes each exercise net/http against the test's server, and return a text that the test checks.
var httpProbes = map[string]func() string{
	"start":    func() string { return answerAtStart },
	"denied":   func() string { return text(http.Get("https://example.com")) },
	"request":  request,
	"refused":  refused,
	"timeouts": timeouts,
	"together": together,
	"dialogue": dialogue,
	"large":    large,
	"broken":   broken,
	"unclosed": unclosed,
	"latin1":   latin1,
	"dropped":  droppedHeaders,
	"length":   wrongLength,
	"stalled":  stalled,
	"path":     relativePath,
	"zone":     zone,
}

func text(response *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func post(path string, body io.Reader, length int64) (*http.Response, error) {
	request := must(http.NewRequest("POST", server+path, body))
	request.ContentLength = length
	return http.DefaultClient.Do(request)
}

// request sends a GET whose body has no known length.
func request() string {
	request := must(http.NewRequest("GET", server+"/describe?a=%20b", io.MultiReader(strings.NewReader("body"))))
	request.Header["X-Tag"] = []string{"one", "two"}
	request.Header.Set("Connection", "close")
	response := must(http.DefaultClient.Do(request))
	return fmt.Sprint(response.Status, " ", response.Header["X-Tag"], " ", text(response, nil))
}

func refused() string {
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{ServerName: "pinned"}}}
	return text(client.Get("https://example.com"))
}

// timeouts waits for headers and for a body that never come. It returns whether each of three kinds of timeout ended
// the wait with the right error.
func timeouts() string {
	const limit = 50 * time.Millisecond
	_, whole := (&http.Client{Timeout: limit}).Get(server + "/silent")
	_, headers := (&http.Client{Transport: &http.Transport{ResponseHeaderTimeout: limit}}).Get(server + "/silent")

	ctx, cancel := context.WithCancel(context.Background())
	endless, _ := io.Pipe()
	response := must(http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, "POST", server+"/echo", endless))))
	time.AfterFunc(limit, cancel)
	_, body := io.ReadAll(response.Body)

	return fmt.Sprint(os.IsTimeout(whole), os.IsTimeout(headers), errors.Is(body, context.Canceled))
}

// together sends concurrent requests while the garbage collector runs, and counts the answers. The server answers only
// when a whole group of requests is waiting.
func together() string {
	var answered atomic.Int32
	var group sync.WaitGroup
	for range 8 {
		group.Go(func() {
			for range 5 {
				if text(http.Get(server+"/barrier")) == "passed" {
					answered.Add(1)
				}
				runtime.GC()
			}
		})
	}
	group.Wait()
	return fmt.Sprint(answered.Load())
}

// dialogue streams a request and its response at the same time. It sends each line only after the echo of the previous
// one.
func dialogue() (echoed string) {
	reader, writer := io.Pipe()
	defer writer.Close()
	response := must(http.Post(server+"/echo", "text/plain", reader))
	defer response.Body.Close()

	lines := bufio.NewScanner(response.Body)
	for _, line := range []string{"one", "two"} {
		fmt.Fprintln(writer, line)
		lines.Scan()
		echoed += lines.Text()
	}
	return echoed
}

// large sends and receives more than fits into the handler's memory.
func large() string {
	megabyte := make([]byte, 1<<20)
	var parts []io.Reader
	for range 40 {
		parts = append(parts, bytes.NewReader(megabyte))
	}
	response := must(http.Post(server+"/echo", "", io.MultiReader(parts...)))
	defer response.Body.Close()
	return fmt.Sprint(must(io.Copy(io.Discard, response.Body)) >> 20)
}

func latin1() string {
	request := must(http.NewRequest("GET", server+"/headers", nil))
	request.Header["X-Tag"] = []string{"a:\xe9", "", "é"}
	return fmt.Sprintf("%q", must(http.DefaultClient.Do(request)).Header["X-Tag"])
}

// droppedHeaders sends headers that describe the connection, which the transport must drop. The first body is small
// enough to go to the host in one piece, and the second must be streamed.
func droppedHeaders() string {
	var answers []string
	for _, size := range []int{1, 64<<10 + 1} {
		request := must(http.NewRequest("POST", server+"/te", bytes.NewReader(make([]byte, size))))
		for _, name := range []string{"TE", "Proxy-Connection", "HTTP2-Settings"} {
			request.Header.Set(name, "trailers")
		}
		answers = append(answers, text(http.DefaultClient.Do(request)))
	}
	return strings.Join(answers, " ")
}

func wrongLength() string {
	return text(post("/describe", strings.NewReader("body"), 3))
}

// stalled sends a small body whose bytes never come.
func stalled() string {
	reader, writer := io.Pipe()
	defer writer.Close()
	request := must(http.NewRequest("POST", server+"/describe", io.NopCloser(reader)))
	request.ContentLength = 4
	_, err := (&http.Client{Timeout: 50 * time.Millisecond}).Do(request)
	return fmt.Sprint(os.IsTimeout(err))
}

// relativePath moves the port's last digit to the start of the path. The request must fail. It would reach the server
// if the transport simply joined the authority and the path.
func relativePath() string {
	last := len(server) - 1
	request := must(http.NewRequest("GET", server[:last], nil))
	request.URL.Path = server[last:] + "/hello"
	_, err := http.DefaultClient.Do(request)
	return fmt.Sprint("failed: ", err != nil)
}

func broken() string {
	body := io.MultiReader(strings.NewReader("half"), iotest.ErrReader(errors.New("the source failed")))
	return text(http.Post(server+"/describe", "", body))
}

// unclosed leaves more response bodies unclosed than the host allows to be open. That works only if the garbage
// collector closes them.
func unclosed() (status string) {
	for range 40 {
		status = must(http.Get(server + "/long")).Status
	}
	return status
}

func zone() string {
	return time.Unix(0, 0).In(must(time.LoadLocation("Asia/Tokyo"))).Format("15:04")
}
