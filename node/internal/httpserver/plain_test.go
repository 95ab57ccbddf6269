package httpserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// Scripts get instructions; clients that can follow a redirect get the redirect.
func TestPlainHTTPFromAnotherMachine(t *testing.T) {
	own := &net.TCPAddr{IP: net.ParseIP("192.0.2.1"), Port: 8000}
	h := plainOnLoopback(http.HandlerFunc(hello), func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return &tls.Certificate{Leaf: &x509.Certificate{DNSNames: []string{"gpu1"}, IPAddresses: []net.IP{own.IP}}}, nil
	})
	for _, c := range []struct {
		name, method, url, body string
		header                  http.Header
		want                    []string // in the raw response; none for a redirect
	}{
		{"requests", "POST", "http://gpu1:8000/api/queue/add", "{}", http.Header{"User-Agent": {"python-requests/2.32"}},
			[]string{"url = 'https://gpu1:8000/api/queue/add'", "requests.post(url, json=data, headers=headers, verify='cvlab.pem')", "cvlab certificate > cvlab.pem"}},
		{"curl", "POST", "http://gpu1:8000/api/projects/reindex", "", http.Header{"User-Agent": {"curl/8"}},
			[]string{"$(cat cvlab.token) -X POST 'https://gpu1:8000/api/projects/reindex'"}},
		{"a token", "GET", "http://gpu1:8000/api/me", "", http.Header{"Authorization": {"Bearer hunter2"}}, []string{"sent unencrypted"}},
		{"an alias", "GET", "http://alias:8000/api/queue?a=it's&b=1", "", http.Header{}, []string{"'https://192.0.2.1:8000/api/queue?a=it%27s&b=1'"}},
		{"a browser", "GET", "http://gpu1:8000/api/queue", "", http.Header{"Accept": {"text/html,*/*"}}, nil},
		{"a page", "GET", "http://gpu1:8000/queue", "", http.Header{}, nil},
		{"the Python client", "GET", "http://gpu1:8000/api/me", "", http.Header{"User-Agent": {"cvlab-client.py"}}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := httptest.NewRequestWithContext(context.WithValue(t.Context(), http.LocalAddrContextKey, own), c.method, c.url, strings.NewReader(c.body))
			r.RemoteAddr = "192.0.2.7:999"
			r.Header = c.header
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			if c.want == nil {
				if w.Code != http.StatusPermanentRedirect {
					t.Errorf("status %d, want a redirect", w.Code)
				}
				return
			}
			body := w.Body.String()
			if w.Code != http.StatusUpgradeRequired || !json.Valid([]byte(body)) || strings.Contains(body, `\`) || strings.Contains(body, "hunter2") {
				t.Errorf("status %d:\n%s", w.Code, body)
			}
			for _, want := range c.want {
				if !strings.Contains(body, want) {
					t.Errorf("%q is missing:\n%s", want, body)
				}
			}
		})
	}
}
