package notify

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// This test opens no connections: permitted is a pure function of the address.
func TestPermitted(t *testing.T) {
	for _, text := range []string{
		"127.0.0.1", "127.8.9.1", "0.0.0.0", "0.1.2.3", "169.254.169.254", "169.254.1.1", "224.0.0.1", "239.1.1.1", "255.255.255.255", "240.0.0.1",
		"100.100.100.200", "168.63.129.16", "192.0.0.192",
		"::", "::1", "fe80::1", "fe80::1%eth0", "ff02::1", "fec0::1", "fd00:ec2::254", "fd20:ce::254",
		"::ffff:127.0.0.1", "::ffff:169.254.169.254", "::127.0.0.1", "::169.254.169.254",
		"64:ff9b::7f00:1", "64:ff9b::a9fe:a9fe", "64:ff9b:1::a9fe:a9fe", "2002:7f00:1::", "2002:a9fe:a9fe::1",
		"2001:0:1234::5601:5601", "2001:db8::5efe:7f00:1", "2001:db8::200:5efe:a9fe:a9fe",
	} {
		if permitted(netip.MustParseAddr(text)) {
			t.Errorf("notifications may go to %s", text)
		}
	}
	for _, text := range []string{
		"10.0.0.9", "172.16.1.1", "192.168.1.20", "100.64.0.7", "141.20.1.1", "fd12:3456::1", "2a00:1450::1", "::ffff:10.0.0.9", "64:ff9b::a00:9", "2002:a00:9::1",
	} {
		if !permitted(netip.MustParseAddr(text)) {
			t.Errorf("notifications may not go to %s", text)
		}
	}
	if permitted(netip.Addr{}) {
		t.Error("notifications may go to no address")
	}
}

// The dialer checks the address that a name resolves to, regardless of the name, and connects to
// exactly that address.
func TestDialerConnectsToWhatItHasChecked(t *testing.T) {
	names := map[string][]string{
		"hook.example": {"192.168.1.20"}, "inside.example": {"127.0.0.1"}, "both.example": {"::1", "169.254.169.254", "10.0.0.9"},
		"2130706433": {"127.0.0.1"}, "0177.0.0.1": {"127.0.0.1"}, "metadata.google.internal": {"169.254.169.254"}, "nothing.example": {},
	}
	for _, c := range []struct{ address, dialed string }{
		{"hook.example:443", "192.168.1.20:443"}, {"both.example:80", "10.0.0.9:80"}, {"inside.example:80", ""}, {"2130706433:80", ""}, {"0177.0.0.1:80", ""},
		{"metadata.google.internal:80", ""}, {"nothing.example:80", ""}, {"unknown.example:80", ""}, {"hook.example", ""},
	} {
		var dialed []string
		d := &dialer{
			allow: permitted,
			lookup: func(_ context.Context, _, host string) ([]netip.Addr, error) {
				texts, known := names[host]
				if !known {
					return nil, errors.New("no such host")
				}
				var all []netip.Addr
				for _, text := range texts {
					all = append(all, netip.MustParseAddr(text))
				}
				return all, nil
			},
			dial: func(_ context.Context, _, address string) (net.Conn, error) {
				dialed = append(dialed, address)
				return nil, nil
			},
		}
		_, err := d.DialContext(t.Context(), "tcp", c.address)
		if want := slices.DeleteFunc([]string{c.dialed}, func(s string) bool { return s == "" }); !slices.Equal(dialed, want) || (err == nil) != (c.dialed != "") {
			t.Errorf("%s: connected to %v, want %q; %v", c.address, dialed, c.dialed, err)
		}
	}
}

// confine restricts a deliverer to a fake network that contains only the test's server, as
// example.com in the lab's network. No DNS lookup is made and no other address is dialed, even if
// the guard allows it.
func confine(t *testing.T, c *deliverer, server net.Addr) {
	const lab = "192.168.1.20"
	c.dialer.lookup = func(_ context.Context, _, host string) ([]netip.Addr, error) {
		ip, err := netip.ParseAddr(strings.NewReplacer("example.com", lab, "inside.example", "127.0.0.1").Replace(host))
		return []netip.Addr{ip}, err
	}
	c.dialer.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if !strings.HasPrefix(address, lab+":") {
			t.Errorf("the guard lets %s through", address)
			return nil, errors.New("no such machine")
		}
		return new(net.Dialer).DialContext(ctx, network, server.String())
	}
}

func TestRedirectsPassTheGuard(t *testing.T) {
	var arrived atomic.Int32
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/post":
			http.Redirect(w, r, r.URL.Query().Get("to"), http.StatusTemporaryRedirect)
		case "/get":
			http.Redirect(w, r, "/end", http.StatusFound)
		case "/loop":
			http.Redirect(w, r, "/loop", http.StatusPermanentRedirect)
		default:
			arrived.Add(1)
		}
	}))
	defer hook.Close()
	c := newDeliverer(nil, nil)
	confine(t, c, hook.Listener.Addr())
	for path, problem := range map[string]string{
		"/post?to=http://example.com:81/end": "",
		"/post?to=" + hook.URL:               "127.0.0.1",
		"/post?to=http://inside.example/":    "127.0.0.1",
		"/post?to=/post?to=https://[::1]/":   "::1",
		"/post?to=http://169.254.1.1/":       "169.254.1.1",
		"/post?to=file:///nothing":           "unsupported protocol",
		"/get":                               "example.com",
		"/loop":                              "example.com",
	} {
		err := c.send(t.Context(), "http://example.com"+path, fsm.New().View(), Content{ID: "n1"})
		if n := arrived.Swap(0); (n == 1) != (problem == "") || (err == nil) != (problem == "") || (err != nil && !strings.Contains(err.Error(), problem)) {
			t.Errorf("%s: arrived %d times with the error %v, want %q", path, n, err, problem)
		}
	}
}
