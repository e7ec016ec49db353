package http

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http/internal/wasi"
	"net/textproto"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// wasiRequest checks a request, and converts it to what Go's own transport would send.
func (t *Transport) wasiRequest(req *Request) (*wasi.Request, error) {
	switch {
	case req.URL == nil:
		return nil, errors.New("http: nil Request.URL")
	case req.URL.Scheme != "http" && req.URL.Scheme != "https":
		return nil, fmt.Errorf("unsupported protocol scheme %q", req.URL.Scheme)
	case req.URL.Host == "":
		return nil, errors.New("http: no Host in request URL")
	}
	if feature := t.wasiUnsupported(req); feature != "" {
		return nil, errors.New("net/http: handlers can't use " + feature)
	}

	if err := t.wasiAskDialer(req.Context(), req.URL); err != nil {
		return nil, err
	}

	authority, err := httpguts.PunycodeHostPort(req.URL.Host)
	if err != nil {
		return nil, err
	}
	headers, err := wasiHeaders(req.Header)
	if err != nil {
		return nil, err
	}

	outgoing := &wasi.Request{
		Method:    cmp.Or(req.Method, "GET"),
		IsHTTPS:   req.URL.Scheme == "https",
		Authority: authority,
		Path:      req.URL.RequestURI(),
		Headers:   headers,
	}
	return outgoing, wasiSetBody(outgoing, req)
}

// wasiUnsupported names a feature of the request or the Transport that the host doesn't support, or returns "". We
// refuse such requests. Ignoring the feature could send the request to another server, or with less protection.
func (t *Transport) wasiUnsupported(req *Request) string {
	defaultPort := ":80"
	if req.URL.Scheme == "https" {
		defaultPort = ":443"
	}
	host := strings.TrimSuffix(req.URL.Host, defaultPort)

	switch {
	case req.Host != "" && !strings.EqualFold(strings.TrimSuffix(req.Host, defaultPort), host):
		return "a Request.Host that differs from the URL's"
	case req.Header.Get("Upgrade") != "":
		return "protocol upgrades, such as WebSocket"
	case len(req.Trailer) > 0:
		return "trailers"
	}

	if t.Proxy != nil {
		if proxy, err := t.Proxy(req); proxy != nil || err != nil {
			return "their own proxy; the operator can configure one for the host"
		}
	}

	if req.URL.Scheme != "https" {
		return ""
	}
	switch tls := t.TLSClientConfig; {
	case t.DialTLS != nil || t.DialTLSContext != nil:
		return "their own TLS connections"
	case tls == nil:
		return ""
	case len(tls.Certificates) > 0 || tls.GetClientCertificate != nil:
		return "client certificates"
	case tls.RootCAs != nil || tls.ServerName != "" || tls.VerifyPeerCertificate != nil || tls.VerifyConnection != nil:
		return "their own checks of certificates; the operator can add an authority with `host.http.ca_file`"
	}
	return ""
}

func wasiHeaders(header Header) (headers []wasi.Header, err error) {
	if _, isSet := header["User-Agent"]; !isSet {
		headers = append(headers, wasi.Header{Name: "User-Agent", Value: "Go-http-client/1.1"})
	}

	for name, values := range header {
		switch strings.ToLower(name) {
		case "host", "content-length", "transfer-encoding", "trailer", "connection", "keep-alive",
			"te", "proxy-connection", "http2-settings", "upgrade":
			continue // they describe the connection, which belongs to the host
		}

		for _, value := range values {
			if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
				return nil, fmt.Errorf("net/http: invalid header %q", name)
			}
			if name != "User-Agent" || value != "" {
				headers = append(headers, wasi.Header{Name: name, Value: textproto.TrimString(value)})
			}
		}
	}
	return headers, nil
}

func wasiSetBody(outgoing *wasi.Request, req *Request) error {
	usuallyHasBody := req.Method == "POST" || req.Method == "PUT" || req.Method == "PATCH"
	switch {
	case req.Body == nil || req.Body == NoBody:
		if req.ContentLength > 0 {
			return fmt.Errorf("http: Request.ContentLength=%d with nil Body", req.ContentLength)
		}
	case req.ContentLength > 0:
		outgoing.Body, outgoing.Length = req.Body, req.ContentLength
	case usuallyHasBody:
		outgoing.Body, outgoing.Length = req.Body, -1
	default:
		// Read the whole body to learn its length. Without a length, the host would leave out the body of a GET.
		content, err := io.ReadAll(req.Body)
		if err != nil {
			return err
		}
		req.closeBody()
		outgoing.Body, outgoing.Length = io.NopCloser(bytes.NewReader(content)), int64(len(content))
	}

	if outgoing.Length > 0 || outgoing.Length == 0 && usuallyHasBody {
		length := strconv.FormatInt(outgoing.Length, 10)
		outgoing.Headers = append(outgoing.Headers, wasi.Header{Name: "Content-Length", Value: length})
	}
	return nil
}
