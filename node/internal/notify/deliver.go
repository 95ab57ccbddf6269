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
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/channel"
	"github.com/deveronica/cvlab/fsm/message"
)

// tryFor is the timeout of one request, or of one session with a mail server.
const tryFor = 20 * time.Second

// deliverer delivers notifications. All its connections go through one dialer.
type deliverer struct {
	client *http.Client
	dialer *dialer
	open   func(*fsm.Secret) (string, error)
	// mailRoots holds the root CAs for mail servers. If nil, the system roots are used.
	mailRoots *x509.CertPool
}

func newDeliverer(allow func(netip.Addr) bool, open func(*fsm.Secret) (string, error)) *deliverer {
	d := newDialer(allow)
	return &deliverer{dialer: d, open: open, client: &http.Client{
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

// send delivers a notification to all receivers of a channel. Its error omits the secrets in the
// address.
func (c *deliverer) send(ctx context.Context, address string, v fsm.View, content Content) error {
	return failure(c.sendEach(ctx, address, v, content, func(string) bool { return false }))
}

// sendEach delivers a notification to each receiver that is not skipped, regardless of how the
// others fare.
func (c *deliverer) sendEach(ctx context.Context, address string, v fsm.View, content Content, skip func(receiver string) bool) []outcome {
	to, err := channel.Parse(address)
	if err != nil {
		return []outcome{{err: err, permanent: true}}
	}
	if to.Kind == channel.Mail {
		to.To = slices.DeleteFunc(to.To, skip)
		return c.mail(ctx, to, v, content)
	}
	var all []outcome
	for _, p := range posts(to, content) {
		if !skip(p.receiver) {
			all = append(all, c.post(ctx, p, to.Kind))
		}
	}
	return all
}

func (c *deliverer) post(ctx context.Context, p post, kind channel.Kind) outcome {
	ctx, cancel := context.WithTimeout(ctx, tryFor)
	defer cancel()
	r, err := p.request(ctx)
	if err != nil {
		return outcome{receiver: p.receiver, err: err}
	}
	resp, err := c.client.Do(r)
	if err != nil {
		if u := new(url.Error); errors.As(err, &u) {
			err = u.Err // the wrapping error contains the address
		}
		return outcome{receiver: p.receiver, err: err}
	}
	defer func() { _ = resp.Body.Close() }() // only read
	o := outcomeOf(resp, kind)
	o.receiver = p.receiver
	return o
}

// outcomeOf interprets a service's response.
func outcomeOf(resp *http.Response, kind channel.Kind) outcome {
	answer, err := io.ReadAll(io.LimitReader(resp.Body, 4<<10))
	if err != nil {
		return outcome{err: fmt.Errorf("read the response: %w", err)}
	}
	if resp.StatusCode/100 != 2 {
		said := ""
		// Other servers may be internal and leak secrets.
		if kind == channel.Slack || kind == channel.Discord || kind == channel.Telegram {
			said = ": " + message.Clip(string(answer), 200)
		}
		return outcome{
			err:       fmt.Errorf("the server responded with %s%s", resp.Status, said),
			permanent: isPermanent(kind, resp.StatusCode), retryAfter: parseRetryAfter(resp.Header.Get("Retry-After"), time.Now()),
		}
	}
	// Slack responds to apps with 200 even if nothing was posted.
	app := struct {
		OK    *bool
		Error string
	}{}
	if kind == channel.Slack && json.Unmarshal(answer, &app) == nil && app.OK != nil && !*app.OK {
		gone := slices.Contains([]string{"channel_not_found", "is_archived", "invalid_auth", "account_inactive", "token_revoked"}, app.Error)
		return outcome{err: fmt.Errorf("error from Slack: %s", message.Clip(app.Error, 200)), permanent: gone}
	}
	return outcome{}
}
