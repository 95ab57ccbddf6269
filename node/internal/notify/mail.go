package notify

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/wneessen/go-mail"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/channel"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
)

// mail sends a separate email to each recipient, because a mail server's rejection of one recipient
// would cancel a common one.
func (c *deliverer) mail(ctx context.Context, to channel.Channel, v fsm.View, content Content) []outcome {
	ctx, cancel := context.WithTimeout(ctx, tryFor)
	defer cancel()
	from := cmp.Or(to.From, v.Delivery().MailFrom)
	client, err := c.dialMail(ctx, to.URL, from, v)
	if err == nil {
		defer func() { _ = client.Close() }() // the server has confirmed each email
	}
	all := make([]outcome, len(to.To))
	for i, recipient := range to.To {
		all[i].err = err
		if err == nil {
			all[i] = sendLetter(client, from, recipient, content)
		}
		all[i].receiver = recipient
	}
	return all
}

// dialMail connects to a user's mail server or, if own is empty, to the cluster's.
func (c *deliverer) dialMail(ctx context.Context, own, from string, v fsm.View) (*mail.Client, error) {
	server := cmp.Or(own, v.Delivery().MailServer)
	if server == "" || from == "" {
		return nil, message.Err("notify.no_mail_server")
	}
	u, err := url.Parse(server)
	if err != nil {
		return nil, message.Err("notify.mail_server_invalid")
	}
	if password, _ := u.User.Password(); password == credential.Removed { // failed logins may lock the account
		return nil, message.Err("notify.password_removed")
	}
	// Never for a user-specified server.
	if sealed := v.Secret(fsm.MailPassword()); sealed != nil && own == "" {
		password, err := c.open(sealed)
		if err != nil {
			return nil, message.Err("notify.mail_password_not_here")
		}
		u.User = url.UserPassword(u.User.Username(), password)
	}
	if u.Port() == "465" { // such a server never sends a greeting without TLS
		u.Scheme = "smtps"
	}
	client, err := mail.NewClient(u.Hostname(), c.mailOptions(ctx, u)...)
	if err != nil {
		return nil, fmt.Errorf("mail server: %w", err)
	}
	if err := client.DialWithContext(ctx); err != nil {
		return nil, fmt.Errorf("mail server %s: %w", u.Host, cmp.Or(context.Cause(ctx), err))
	}
	return client, nil
}

func sendLetter(client *mail.Client, from, to string, content Content) outcome {
	m, err := letter(from, to, content)
	if err != nil {
		return outcome{err: err, permanent: true}
	}
	if err := client.Send(m); err != nil {
		rejected, ok := errors.AsType[*mail.SendError](err)
		return outcome{
			err:       fmt.Errorf("mail server %s: %w", client.ServerAddr(), err),
			permanent: ok && rejected.Reason == mail.ErrSMTPRcptTo && rejected.ErrorCode() >= 500,
		}
	}
	return outcome{}
}

// mailOptions returns the client options for a mail server. The connection is closed when ctx is
// done, because go-mail leaves it open after a failed login and ignores the context once connected.
func (c *deliverer) mailOptions(ctx context.Context, u *url.URL) []mail.Option {
	secure := &tls.Config{ServerName: u.Hostname(), RootCAs: c.mailRoots, MinVersion: tls.VersionTLS12}
	dial := func(dialing context.Context, network, address string) (net.Conn, error) {
		conn, err := c.dialer.DialContext(dialing, network, address)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		if u.Scheme == "smtps" {
			return tls.Client(conn, secure), nil
		}
		return conn, nil
	}
	options := []mail.Option{mail.WithDialContextFunc(dial), mail.WithTimeout(tryFor), mail.WithTLSConfig(secure)}
	port := 25
	policy := mail.TLSOpportunistic
	if name := u.User.Username(); name != "" {
		password, _ := u.User.Password()
		options = append(options, mail.WithSMTPAuth(mail.SMTPAuthAutoDiscover), mail.WithUsername(name), mail.WithPassword(password))
		port = 587
		policy = mail.TLSMandatory
	}
	if u.Scheme == "smtps" {
		// With a custom dialer, WithSSL does not encrypt, and it rules out PLAIN and LOGIN. With
		// this policy, go-mail inspects the connection itself.
		port = 465
		policy = mail.TLSOpportunistic
	}
	if named, err := strconv.Atoi(u.Port()); err == nil {
		port = named
	}
	return append(options, mail.WithTLSPolicy(policy), mail.WithPort(port))
}

// letter formats a notification as an email.
func letter(from, to string, content Content) (*mail.Msg, error) {
	m := mail.NewMsg(mail.WithNoDefaultUserAgent())
	if err := errors.Join(m.From(from), m.To(to)); err != nil {
		return nil, fmt.Errorf("write e-mail: %w", err)
	}
	m.Subject(strings.Join(strings.Fields(content.Title), " "))
	m.SetMessageIDWithValue(content.ID + "@cvlab.invalid")
	m.SetGenHeader("Auto-Submitted", "auto-generated")
	body := content.Text + "\n"
	if content.URL != "" {
		body += "\n" + content.URL + "\n"
	}
	m.SetBodyString(mail.TypeTextPlain, body)
	return m, nil
}
