package output

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/media"
)

// SandboxPath is followed by a ticket and a file path, so that relative URLs in an HTML page
// resolve to the files next to it.
const SandboxPath = "/api/sandbox/"

// sandboxPolicy lets an HTML page run its scripts in an opaque origin. Browsers send no cookies for
// such a page, and it can read only responses that allow all origins, which no other route does. It
// cannot use forms, popups or downloads, or load anything from other hosts.
const sandboxPolicy = "sandbox allow-scripts; default-src 'self' data: blob:; script-src 'self' 'unsafe-inline' 'unsafe-eval' data: blob:; " +
	"style-src 'self' 'unsafe-inline' data: blob:; object-src 'none'; form-action 'none'; frame-ancestors 'self'"

const ticketLife = 8 * time.Hour

// ticket replaces a viewer's cookie, for the files of one attempt only.
type ticket struct {
	Access     string `json:"a"`
	Experiment uint64 `json:"e"`
	Attempt    int    `json:"n"`
	Rank       int    `json:"r"`
	Until      int64  `json:"u"`
}

// tickets signs tickets with a key known only to this process. The signature also covers the
// viewer's IP address, since scripts can read their ticket.
type tickets struct {
	once sync.Once
	key  string
}

func (t *tickets) sign(r *http.Request, body string) string {
	t.once.Do(func() { t.key = rand.Text() })
	address, _, _ := net.SplitHostPort(r.RemoteAddr)
	mac := hmac.New(sha256.New, []byte(t.key))
	mac.Write([]byte(address + " " + body))
	return body + "." + base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

func (t *tickets) read(r *http.Request, text string) (x ticket, ok bool) {
	body, _, _ := strings.Cut(text, ".")
	data, err := base64.RawURLEncoding.DecodeString(body)
	ok = err == nil && hmac.Equal([]byte(text), []byte(t.sign(r, body))) && json.Unmarshal(data, &x) == nil && time.Now().Unix() < x.Until
	return x, ok
}

// WithoutTicket redacts the ticket in a path for logging.
func WithoutTicket(path string) string {
	if rest, found := strings.CutPrefix(path, SandboxPath); found {
		_, file, _ := strings.Cut(rest, "/")
		return SandboxPath + "***/" + file
	}
	return path
}

// Sandbox responds with the URL at which a frame can display an HTML file.
func (s *Files) Sandbox(w http.ResponseWriter, r *http.Request) error {
	q, err := s.parseFilesQuery(r)
	if err != nil {
		return err
	}
	f, err := s.open(r, q, func(name string) bool { return media.KindOf(name) == api.MediaHTML })
	if err != nil {
		return err
	}
	_ = f.Close() // opened only to check access
	data, err := json.Marshal(ticket{handler.CallerOf(r).Access.ID, q.e.ID, q.attempt.Number, q.rank, time.Now().Add(ticketLife).Unix()})
	if err != nil {
		return fmt.Errorf("encode sandbox ticket: %w", err)
	}
	at := url.URL{Path: SandboxPath + s.tickets.sign(r, base64.RawURLEncoding.EncodeToString(data)) + "/" + handler.PathValue(r, "path")}
	return handler.Answer(w, http.StatusOK, api.Sandbox{URL: at.EscapedPath()})
}

// Sandboxed serves an HTML page or one of its resources with the ticket holder's current
// permissions.
func (s *Files) Sandboxed(w http.ResponseWriter, r *http.Request) error {
	h := w.Header()
	h.Set("Content-Security-Policy", sandboxPolicy)
	r, q, err := s.holder(r)
	if err != nil {
		return err
	}
	// In a frame, the parent page's policy prevents a script from navigating to another site. A
	// top-level tab has no such parent.
	if r.Header.Get("Sec-Fetch-Dest") == "document" {
		return api.NewError(http.StatusForbidden, message.New("media.sandbox_only"))
	}
	f, err := s.open(r, q, func(name string) bool { return media.TypeOf(name) != "" && !credential.IsFile(name) })
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Connection-Allowlist", "(response-origin)") // also covers WebRTC, where supported
	h.Set("X-DNS-Prefetch-Control", "off")
	serve(w, r, f, "", f)
	return nil
}

// holder returns the request with the ticket's holder as its caller, and the attempt that the
// ticket is for.
func (s *Files) holder(r *http.Request) (*http.Request, attemptQuery, error) {
	ended := api.NewError(http.StatusForbidden, message.New("media.sandbox_ended"))
	x, ok := s.tickets.read(r, handler.PathValue(r, "ticket"))
	if !ok {
		return r, attemptQuery{}, ended
	}
	access := s.Cluster.State().View().AccessByID(x.Access)
	if access == nil || access.Expired(s.Cluster.Now()) {
		return r, attemptQuery{}, ended
	}
	r = handler.WithCaller(r, handler.Caller{User: access.User, Role: access.Role, Access: access})
	q := attemptQuery{presenter: present.New(s.View(r)), number: x.Attempt, rank: x.Rank}
	var err error
	if q.e, err = handler.Readable(q.presenter.View, x.Experiment); err != nil {
		return r, q, err
	}
	q.attempt = attemptOf(q.presenter.View, q.e, x.Attempt)
	if q.attempt == nil || x.Rank >= len(q.attempt.Parts()) {
		return r, q, ended
	}
	return r, q, nil
}
