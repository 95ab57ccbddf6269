package notify

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"mime"
	"net"
	"net/http/httptest"
	"net/mail"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	"github.com/deveronica/cvlab/fsm"
)

// mailbox records the input that an SMTP server receives.
type mailbox struct {
	mu   sync.Mutex
	told []string
}

func (b *mailbox) note(words ...string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.told = append(b.told, words...)
	return nil
}

type mailSession struct {
	*mailbox
	conn *smtp.Conn
}

func (mailSession) Reset()                   {}
func (mailSession) Logout() error            { return nil }
func (mailSession) AuthMechanisms() []string { return []string{sasl.Plain} }

func (s mailSession) Auth(string) (sasl.Server, error) {
	return sasl.NewPlainServer(func(_, user, password string) error {
		if err := s.note(user + ":" + password); password != "s3cret-wrong" {
			return err
		}
		return smtp.ErrAuthFailed
	}), nil
}

func (s mailSession) Mail(from string, _ *smtp.MailOptions) error {
	_, encrypted := s.conn.TLSConnectionState()
	return s.note(fmt.Sprint("tls=", encrypted), from)
}

func (s mailSession) Rcpt(to string, _ *smtp.RcptOptions) error {
	switch name, _, _ := strings.Cut(to, "@"); name {
	case "unknown":
		return &smtp.SMTPError{Code: 550, Message: "no such user"}
	case "full":
		return &smtp.SMTPError{Code: 452, Message: "mailbox full"}
	}
	return s.note(to)
}

func (s mailSession) Data(r io.Reader) error {
	m, err := mail.ReadMessage(r)
	if err != nil {
		return err
	}
	subject, err := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
	body, readErr := io.ReadAll(m.Body)
	return errors.Join(err, readErr, s.note(m.Header.Get("Message-ID"), subject, strings.TrimSpace(string(body))))
}

// serveMail starts the only server that a deliverer can reach. It offers "plain", "starttls",
// "tls", or STARTTLS with an "untrusted" certificate.
func serveMail(t *testing.T, c *deliverer, offers string) *mailbox {
	web := httptest.NewTLSServer(nil) // for its certificate, which names example.com
	web.Close()
	secure := &tls.Config{Certificates: web.TLS.Certificates}
	if c.mailRoots = x509.NewCertPool(); offers != "untrusted" {
		c.mailRoots.AddCert(web.Certificate())
	}
	box := &mailbox{}
	s := smtp.NewServer(smtp.BackendFunc(func(conn *smtp.Conn) (smtp.Session, error) { return mailSession{box, conn}, nil }))
	s.AllowInsecureAuth = true
	s.ErrorLog = log.New(io.Discard, "", 0)
	if offers != "plain" {
		s.TLSConfig = secure
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if offers == "tls" {
		ln = tls.NewListener(ln, secure)
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(ln) })
	t.Cleanup(func() { _ = errors.Join(s.Close(), ln.Close()); serving.Wait() })
	confine(t, c, ln.Addr())
	return box
}

func TestMail(t *testing.T) {
	const ana, letter = "ana@lab.example", " cvlab@lab.example ana@lab.example <n1@cvlab.invalid> 실행 7 failed ValueError"
	for _, c := range []struct{ name, offers, server, sealed, to, told, problem string }{
		{"relay", "plain", "smtp://example.com", "", ana, "tls=false" + letter, ""},
		{"relay with STARTTLS", "starttls", "smtp://example.com", "", ana, "tls=true" + letter, ""},
		{"sealed password", "starttls", "smtp://me@example.com", "s3cret/@", ana, "me:s3cret/@ tls=true" + letter, ""},
		{"password of an older version", "starttls", "smtp://me:s3cret%2F@example.com", "", ana, "me:s3cret/ tls=true" + letter, ""},
		{"smtps", "tls", "smtps://me@example.com", "s3cret", ana, "me:s3cret tls=true" + letter, ""},
		{"a person's own server", "starttls", "smtp://me@example.com", "s3cret", "smtp://me:own@example.com/?from=cvlab@lab.example&to=" + ana, "me:own tls=true" + letter, ""},
		{"port 465", "tls", "smtp://me@example.com:465", "s3cret", ana, "me:s3cret tls=true" + letter, ""},
		{"shoutrrr's names", "tls", "smtp://example.com", "", "smtp://example.com:2465/?fromAddress=cvlab@lab.example&encryption=ImplicitTLS&toAddresses=" + ana, "tls=true" + letter, ""},
		{"wrong password", "starttls", "smtp://me@example.com", "s3cret-wrong", ana, "me:s3cret-wrong", "535"},
		{"no STARTTLS", "plain", "smtp://me@example.com", "s3cret", ana, "", "STARTTLS"},
		{"smtps without TLS", "plain", "smtps://example.com", "", ana, "", "TLS"},
		{"untrusted certificate", "untrusted", "smtp://me@example.com", "s3cret", ana, "", "certificate"},
		{"loopback", "starttls", "smtp://me@inside.example", "s3cret", ana, "", "127.0.0.1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := &replica{t: t, state: fsm.New(), now: time.Now()}
			r.do("root", &fsm.Found{Cluster: "c1", Name: "lab", Version: fsm.Newest, Node: fsm.Node{ID: "n1", Name: "gpu1"}})
			set := &fsm.SetDelivery{MailServer: &c.server, MailFrom: new("cvlab@lab.example")}
			if c.sealed != "" {
				set.MailPassword = []fsm.SealedCopy{{Node: "n1", Data: []byte(c.sealed)}}
			}
			r.do("root", set)
			deliverer := newDeliverer(nil, func(s *fsm.Secret) (string, error) { return string(s.Copies[0].Data), nil })
			box := serveMail(t, deliverer, c.offers)
			err := deliverer.send(t.Context(), c.to, r.state.View(), Content{ID: "n1", Title: "실행 7\r\nfailed", Text: "ValueError"})
			if said := fmt.Sprint(err); (err == nil) != (c.problem == "") || !strings.Contains(said, c.problem) || strings.Contains(said, "s3cret") {
				t.Errorf("the error is %v, want %q", err, c.problem)
			}
			box.mu.Lock()
			defer box.mu.Unlock()
			if got := strings.Join(box.told, " "); got != c.told {
				t.Errorf("the server was told %q, want %q", got, c.told)
			}
		})
	}
}

func TestARejectedRecipientAffectsNoOther(t *testing.T) {
	deliverer := newDeliverer(nil, nil)
	box := serveMail(t, deliverer, "plain")
	const address = "smtp://example.com/?from=cvlab@lab.example&to=unknown@lab.example,full@lab.example,done@lab.example,ana@lab.example"
	var got []string
	for _, o := range deliverer.sendEach(t.Context(), address, fsm.New().View(), Content{ID: "n1", Title: "title"}, func(to string) bool { return to == "done@lab.example" }) {
		got = append(got, fmt.Sprint(o.receiver, " failed=", o.err != nil, " permanent=", o.permanent))
	}
	const want = "unknown@lab.example failed=true permanent=true, full@lab.example failed=true permanent=false, ana@lab.example failed=false permanent=false"
	if strings.Join(got, ", ") != want {
		t.Errorf("outcomes: %q", got)
	}
	box.mu.Lock()
	defer box.mu.Unlock()
	if told := strings.Join(box.told, " "); strings.Count(told, "title") != 1 || !strings.Contains(told, "ana@lab.example <n1@cvlab.invalid>") {
		t.Errorf("the server received %q", told)
	}
}
