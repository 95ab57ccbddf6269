package notify

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/channel"
	"github.com/deveronica/cvlab/fsm/message"
)

// tryFor is the timeout of one delivery attempt.
const tryFor = 20 * time.Second

// courier delivers notifications. All its connections go through one dialer.
type courier struct {
	client *http.Client
	dialer *dialer
	open   func(*fsm.Secret) (string, error)
	// mailRoots holds the root CAs for mail servers. If nil, the system roots are used.
	mailRoots *x509.CertPool
}

func newCourier(allow func(netip.Addr) bool, open func(*fsm.Secret) (string, error)) *courier {
	d := newDialer(allow)
	return &courier{dialer: d, open: open, client: &http.Client{
		// No proxy is used: it would resolve names itself, so the destination could not be checked.
		Transport: &http.Transport{DialContext: d.DialContext, DisableKeepAlives: true, TLSHandshakeTimeout: 10 * time.Second, MaxResponseHeaderBytes: 64 << 10},
		CheckRedirect: func(r *http.Request, via []*http.Request) error {
			if r.Method != http.MethodPost || len(via) > 3 {
				return message.Err("notify.redirected", "host", r.URL.Host)
			}
			return nil
		},
	}}
}

// send delivers a notification. Its error omits the secrets in the address.
func (c *courier) send(ctx context.Context, address string, v fsm.View, content Content) error {
	ctx, cancel := context.WithTimeout(ctx, tryFor)
	defer cancel()
	to, err := channel.Parse(address)
	if err != nil {
		return err
	}
	if to.Kind == channel.Mail {
		return c.mail(ctx, to, v, content)
	}
	for _, p := range posts(to, content) {
		if err := c.post(ctx, p, to.Kind); err != nil {
			return err
		}
	}
	return nil
}

func (c *courier) post(ctx context.Context, p post, kind channel.Kind) error {
	r, err := p.request(ctx)
	if err != nil {
		return err
	}
	resp, err := c.client.Do(r)
	if err != nil {
		if u := new(url.Error); errors.As(err, &u) {
			return u.Err // the wrapping error contains the address
		}
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, 4<<10))
	if err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	if resp.StatusCode/100 != 2 {
		said := ""
		// Other servers may be internal and leak secrets.
		if kind == channel.Slack || kind == channel.Discord || kind == channel.Telegram {
			said = ": " + message.Clip(string(answer), 200)
		}
		return fmt.Errorf("the server responded with %s%s", resp.Status, said)
	}
	// Slack responds to apps with 200 even if nothing was posted.
	app := struct {
		OK    *bool
		Error string
	}{}
	if kind == channel.Slack && json.Unmarshal(answer, &app) == nil && app.OK != nil && !*app.OK {
		return fmt.Errorf("error from Slack: %s", message.Clip(app.Error, 200))
	}
	return nil
}
