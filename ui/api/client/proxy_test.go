package client

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

func TestTheProxyIsOnlyAFallback(t *testing.T) {
	echo := func(name string) *url.URL {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			_, _ = io.WriteString(w, name+" got "+string(body))
		}))
		t.Cleanup(s.Close)
		return &url.URL{Scheme: "http", Host: s.Listener.Addr().String()}
	}
	server, proxy := echo("server"), echo("proxy")
	var refusing atomic.Pointer[[]string] // addresses
	direct := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		if slices.Contains(*refusing.Load(), address) {
			return nil, &net.OpError{Op: "dial", Net: network, Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	e := endpoint{Http: &http.Client{Transport: withProxy(direct, server, http.ProxyURL(proxy))}}
	post := func(c *http.Client) string {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, server.String(), strings.NewReader("it"))
		res, err := c.Do(r)
		if err != nil {
			return api.Unreachable("lab", err).Error()
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		return string(body)
	}
	for _, step := range []struct {
		refusing []string
		want     string
	}{
		{nil, "server got it"},
		{[]string{server.Host}, "proxy got it"},
		{[]string{server.Host, proxy.Host}, "through the proxy " + proxy.Host + ": " + syscall.ECONNREFUSED.Error()},
		{nil, "server got it"},
	} {
		refusing.Store(&step.refusing)
		for _, c := range []*http.Client{e.patient(), e.Http} {
			if got := post(c); !strings.HasSuffix(got, step.want) {
				t.Errorf("if %v refuse: got %q, want %q", step.refusing, got, step.want)
			}
		}
	}
}
