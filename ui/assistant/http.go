package assistant

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/deveronica/cvlab/ui/api/client"
)

// Handler serves assistants over HTTP. It is stateless, so the next request may go to another
// machine. rest serves the API routes, which check the caller's token again on every request.
func Handler(rest http.Handler, version string) http.Handler {
	schemas := mcp.NewSchemaCache()
	serve := func(r *http.Request) *mcp.Server {
		_, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		c, err := client.New(client.Options{URL: "http://localhost", Token: strings.TrimSpace(token), HTTP: &http.Client{Transport: inside{rest, r.RemoteAddr}}})
		if err != nil {
			return nil
		}
		return newServer(Options{Client: c, Version: version, Write: r.URL.Query().Get("write") == "1", schemas: schemas})
	}
	return mcp.NewStreamableHTTPHandler(serve, &mcp.StreamableHTTPOptions{
		Stateless: true, JSONResponse: true,
		DisableLocalhostProtection: true, // the API validates the host name
	})
}

// inside is a transport that passes requests to an in-process handler.
type inside struct {
	handler http.Handler
	from    string // the caller's address
}

// maxInside limits the size of a response buffered in memory.
const maxInside = 32 << 20

var errLarge = errors.New("the response is too large: request less data")

// RoundTrip implements http.RoundTripper.
func (x inside) RoundTrip(r *http.Request) (*http.Response, error) {
	asked := r.Clone(r.Context())
	asked.RequestURI = r.URL.RequestURI()
	asked.RemoteAddr = x.from
	if asked.Body == nil {
		asked.Body = http.NoBody
	}
	defer asked.Body.Close()
	a := &answer{header: http.Header{}, status: http.StatusOK}
	x.handler.ServeHTTP(a, asked)
	if a.body.Len() > maxInside {
		return nil, errLarge
	}
	return &http.Response{
		Status: http.StatusText(a.status), StatusCode: a.status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: a.header, Body: io.NopCloser(&a.body), ContentLength: int64(a.body.Len()), Request: r,
	}, nil
}

// answer is an in-memory HTTP response.
type answer struct {
	header http.Header
	status int
	wrote  bool
	body   bytes.Buffer
}

// Header implements http.ResponseWriter.
func (a *answer) Header() http.Header { return a.header }

// WriteHeader implements http.ResponseWriter.
func (a *answer) WriteHeader(status int) {
	if !a.wrote {
		a.status = status
		a.wrote = true
	}
}

// Write implements http.ResponseWriter.
func (a *answer) Write(data []byte) (int, error) {
	a.wrote = true
	if a.body.Len() > maxInside {
		return 0, errLarge
	}
	return a.body.Write(data)
}
