package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
)

// withProxy returns a transport that uses the proxy for a server, if there is one, only once a
// direct connection has failed. Labs set a proxy for the internet, and it often cannot reach their
// machines.
func withProxy(direct *http.Transport, server *url.URL, proxyFor func(*http.Request) (*url.URL, error)) http.RoundTripper {
	proxy, err := proxyFor(&http.Request{URL: server})
	if proxy == nil || err != nil {
		return direct
	}
	t := &proxyFallback{direct: direct, proxied: direct.Clone(), proxy: proxy.Host}
	t.proxied.Proxy = http.ProxyURL(proxy)
	return t
}

type proxyFallback struct {
	direct, proxied *http.Transport
	proxy           string
	useProxy        atomic.Bool // the last request needed it
}

// RoundTrip implements http.RoundTripper.
func (t *proxyFallback) RoundTrip(r *http.Request) (*http.Response, error) {
	if !t.useProxy.Load() {
		res, err := t.direct.RoundTrip(r)
		dial, ok := errors.AsType[*net.OpError](err)
		if !ok || dial.Op != "dial" || context.Cause(r.Context()) != nil {
			return res, err
		}
		// Nothing was sent, but the body is closed. Without a new one, the next request uses the
		// proxy.
		t.useProxy.Store(true)
		if r.Body != nil && r.Body != http.NoBody {
			if r.GetBody == nil {
				return nil, err
			}
			r = r.Clone(r.Context())
			if r.Body, err = r.GetBody(); err != nil {
				return nil, err
			}
		}
	}
	res, err := t.proxied.RoundTrip(r)
	// A gateway error comes from the proxy, and the server may be reachable again without it.
	if err != nil || res.StatusCode >= http.StatusBadGateway || res.StatusCode == http.StatusForbidden {
		t.useProxy.Store(false)
	}
	if err != nil {
		return nil, fmt.Errorf("no direct connection, and none through the proxy %s: %w", t.proxy, err)
	}
	return res, nil
}

// CloseIdleConnections is called by http.Client.CloseIdleConnections.
func (t *proxyFallback) CloseIdleConnections() {
	t.direct.CloseIdleConnections()
	t.proxied.CloseIdleConnections()
}
