package cli

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Advice says how to go on after an error that does not say it itself, and where the manual says
// more; it begins with a new line.
func Advice(err error) string {
	text := nextStep(err)
	place := ""
	if refusal, ok := errors.AsType[*api.Error](err); ok {
		place = refusal.Help
	} else if own, ok := errors.AsType[*message.Error](err); ok {
		place = own.Help()
	} else if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		place = "cluster#certificates"
	}
	if place != "" {
		text += "\nLearn more: cvlab help " + place
	}
	return text
}

func nextStep(err error) string {
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && errors.As(untrusted.Err, new(x509.UnknownAuthorityError)) {
		return "\nThe server's key is not trusted yet. Sign in once with: cvlab login " + serverIn(err)
	}
	if errors.Is(err, api.ErrUnreachable) {
		return "\nOn a GPU machine, start it with: cvlab up\nOn any other computer, sign in to your cluster: cvlab login https://MACHINE:8000"
	}
	return ""
}

// serverIn finds the server that a request was for.
func serverIn(err error) string {
	if u, ok := errors.AsType[*url.Error](err); ok {
		if parsed, err := url.Parse(u.URL); err == nil {
			return "https://" + parsed.Host
		}
	}
	return "URL"
}

// staleness remembers that an answer was the last known state of a cluster without a leader. People
// read it in the first line, scripts in the exit code.
type staleness struct {
	out  io.Writer
	mu   sync.Mutex
	seen bool
}

// tell says so once, before what was asked for is printed.
func (s *staleness) tell(x api.Stale) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.seen {
		s.seen = true
		fmt.Fprintln(s.out, term.Plain(staleLine(x, time.Now())))
	}
}

func staleLine(x api.Stale, now time.Time) string {
	at := now.Add(-x.Age).Local()
	layout := "15:04"
	if x.Age > 12*time.Hour {
		layout = "2006-01-02 15:04"
	}
	return message.New("start.stale", "time", at.Format(layout), "age", term.Duration(x.Age), "node", x.Node, "machines", x.WaitsFor).String()
}

// code is exitUnreachable where a command that went well, or found nothing, has only seen the last
// known state; else it is that of err.
func (s *staleness) code(err error) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	refusal, refused := errors.AsType[*api.Error](err)
	if s.seen && (err == nil || (refused && refusal.Status == http.StatusNotFound)) {
		return exitcode.Unreachable
	}
	if err == nil {
		return 0
	}
	return ExitCode(err)
}

// Explain returns the text to print for a command's error.
func (env *Env) Explain(err error) string {
	if text := env.explainLocalNode(err); text != "" {
		return text
	}
	return err.Error() + Advice(err)
}

// explainLocalNode tells a user without credentials that this machine's node belongs to another
// account, so that they do not start a second one. It returns "" for any other error.
func (env *Env) explainLocalNode(err error) string {
	refusal, ok := errors.AsType[*api.Error](err)
	if !ok || refusal.Status != http.StatusUnauthorized {
		return ""
	}
	o, err := env.ClientOptions()
	if err != nil || o.Token != "" {
		return ""
	}
	address, err := HostPort(o.URL)
	if err != nil {
		return ""
	}
	host, text, _ := net.SplitHostPort(address)
	port, err := strconv.Atoi(text)
	if err != nil || host != "127.0.0.1" {
		return ""
	}
	owner := local.OtherOwner(port)
	if owner == "" {
		return ""
	}
	sudo := "sudo"
	if owner != "root" {
		sudo += " -iu " + owner
	}
	return fmt.Sprintf("you are not signed in to cvlab on this machine, which runs as %s\n"+
		"As its administrator, put %s before the command, such as: %[2]s cvlab queue\n"+
		"As a user, ask an administrator for a token, and sign in: cvlab login http://%s", owner, sudo, address)
}

// ExitCode chooses the code that scripts rely on.
func ExitCode(err error) int {
	if own, ok := errors.AsType[*exitcode.Error](err); ok {
		return own.Code
	}
	if errors.Is(err, api.ErrUnreachable) {
		return exitcode.Unreachable
	}
	if refusal, ok := errors.AsType[*api.Error](err); ok {
		switch {
		case refusal.OutcomeUnknown():
			return exitcode.Unknown
		case refusal.NotReady():
			return exitcode.Unreachable
		case refusal.NotAllowed():
			return exitcode.NotAllowed
		}
	}
	return exitcode.Failed
}
