package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api/client"
)

// invitationCommand returns the command that accepts an invitation. It pins the server's key,
// unless the link leads to another address, such as a proxy's.
func invitationCommand(ctx context.Context, c *client.Client, link string) string {
	words := []string{"cvlab", "login", link}
	s, _ := c.Cluster(ctx) // without a fingerprint, login asks for confirmation
	for _, n := range s.Nodes {
		if n.ID == s.Answered.ID && strings.HasPrefix(link, cmp.Or(s.URL, "http://"+n.HTTP)+"/") {
			words = append(words, "--fingerprint", n.ID)
		}
	}
	return term.ShellLine(words)
}

// acceptInvitation exchanges the code of an invitation for a token. It submits the sign-in form as
// a browser does, because only the welcome page carries a token that does not expire.
func acceptInvitation(ctx context.Context, l config.Login, code string) (string, error) {
	c, err := client.New(client.Options{URL: l.ServerURL, Fingerprint: l.Fingerprint})
	if err != nil {
		return "", err
	}
	form := url.Values{"code": {code}}.Encode()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.URL()+"/login", strings.NewReader(form))
	if err != nil {
		return "", fmt.Errorf("accept the invitation: %w", err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := c.Servers[0].Http.Transport.RoundTrip(r) // without following redirects
	if err != nil {
		return "", fmt.Errorf("accept the invitation: %w", err)
	}
	defer response.Body.Close()
	page, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
	if err != nil {
		return "", fmt.Errorf("accept the invitation: %w", err)
	}
	if token := regexp.MustCompile(`id="token">(\w+)<`).FindSubmatch(page); token != nil {
		return string(token[1]), nil
	}
	if response.StatusCode > http.StatusUnauthorized {
		return "", fmt.Errorf("accept the invitation: the server responded with %s\nFor the cause, open the link in a browser", response.Status)
	}
	return "", errors.New("the link was already used, has expired, or is not an invitation\n" +
		"An administrator creates a new one with: cvlab user invite NAME --again")
}
