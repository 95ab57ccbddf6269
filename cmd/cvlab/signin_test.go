//go:build full

package main

import (
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/signin/providertest"
)

// labURL is the web UI's URL in the manual's recipes.
const labURL = "https://lab.uni.example:8000"

// TestSignInRecipes runs each recipe of users.md against a local provider that behaves like that
// service. It replaces only the issuer's host and the path of the secret.
func TestSignInRecipes(t *testing.T) {
	type claims = providertest.Claims
	m := newLab(t, 1, "--sim-gpus", "1").machines[0]
	standard := []string{"openid", "profile", "email"}

	t.Run("Google", func(t *testing.T) {
		r := followRecipe(t, m, "Google", providertest.Options{Scopes: standard})
		// Google sends neither a user name nor groups.
		account := func(sub, email string) claims {
			c := claims{"sub": sub, "azp": r.clientID, "email": email, "email_verified": true, "name": "A Name", "picture": "https://lh3.example/a"}
			if strings.HasSuffix(email, "@uni.example") {
				c["hd"] = "uni.example"
			}
			return c
		}
		r.expect(account("110169484474386276334", "prof@uni.example"), "prof as admin")
		r.expect(account("107691503500061507151", "Ana.Kim@uni.example"), "ana.kim as member")
		r.expect(account("118234567890123456789", "eve@mail.example"), "eve@mail.example is not allowed")
	})

	t.Run("Keycloak", func(t *testing.T) {
		// The realm has a scope "groups", which is not assigned to this client.
		r := followRecipe(t, m, "Keycloak", providertest.Options{
			Scopes: slices.Concat(standard, []string{"roles", "web-origins", "offline_access", "microprofile-jwt", "groups"}), Denied: []string{"groups"},
		})
		account := func(sub, name string, groups []string, roles ...string) claims {
			return claims{
				"sub": sub, "typ": "ID", "azp": r.clientID, "preferred_username": name, "email": name + "@uni.example", "email_verified": false,
				"groups": groups, "realm_access": claims{"roles": append(roles, "default-roles-uni", "offline_access")},
			}
		}
		r.expect(account("6f1c0c3e-0001", "bo", []string{"/staff", "/vision"}), "bo as member")
		r.expect(account("6f1c0c3e-0002", "dean", nil, "cvlab-admin"), "dean as admin")
		r.expect(account("6f1c0c3e-0003", "tim", []string{"/physics/vision"}), "tim@uni.example is not allowed")
	})

	t.Run("Entra ID", func(t *testing.T) {
		r := followRecipe(t, m, "Microsoft Entra ID", providertest.Options{Scopes: append(standard, "offline_access")})
		// Entra ID never sends email_verified, and names groups by their IDs.
		account := func(sub, name, claim string, value any) claims {
			return claims{"sub": sub, "ver": "2.0", "tid": "TENANT_ID", "preferred_username": name + "@uni.example", "email": name + "@uni.example", claim: value}
		}
		r.expect(account("AAAAAAAAAAAAAAAAAAAAAIkz", "Cy", "groups", []string{"OTHER_ID", "GROUP_ID"}), "cy as member")
		r.expect(account("BBBBBBBBBBBBBBBBBBBBBIkz", "head", "roles", []string{"cvlab.admin"}), "head as admin")
		busy := account("CCCCCCCCCCCCCCCCCCCCCIkz", "busy", "_claim_names", claims{"groups": "src1"})
		busy["_claim_sources"] = claims{"src1": claims{"endpoint": r.provider.URL + "/getMemberObjects"}}
		r.expect(busy, "omitted your groups")

		// The name bo is taken, and the subject looks like a flag.
		bo := account("-DDDDDDDDDDDDDDDDDDDDIkz", "bo", "groups", []string{"GROUP_ID"})
		r.expect(bo, "cvlab user bind -- bo -DDDDDDDDDDDDDDDDDDDDIkz")
		m.must("user", "bind", "--", "bo", "-DDDDDDDDDDDDDDDDDDDDIkz")
		r.expect(bo, "bo as member")

		guest := account("EEEEEEEEEEEEEEEEEEEEEIkz", "di", "groups", []string{})
		m.must(slices.Concat(r.args, []string{"--admit", "@uni.example=viewer"})...)
		r.expect(guest, "--trust-email")
		m.must(slices.Concat(r.args, []string{"--admit", "@uni.example=viewer", "--trust-email"})...)
		r.expect(guest, "di as viewer")
	})

	for _, name := range []string{"ana.kim", "dean", "cy"} {
		if list := m.must("user", "list"); !strings.Contains(list, "\n"+name+" ") {
			t.Errorf("%s is missing from the list:\n%s", name, list)
		}
	}
}

// recipe is a node whose single sign-on was set up as the manual says.
type recipe struct {
	t        *testing.T
	node     *url.URL
	provider *providertest.Provider
	clientID string
	args     []string
}

// followRecipe starts a provider, and runs the command in a section of users.md.
func followRecipe(t *testing.T, m *machine, heading string, o providertest.Options) *recipe {
	t.Helper()
	page, err := os.ReadFile(manual + "/en/users.md")
	m.lab.must(err)
	_, section, _ := strings.Cut(string(page), "\n### "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	command := regexp.MustCompile("(?s)cvlab (cluster sign-in set .*?)```").FindStringSubmatch(section)
	if command == nil {
		t.Fatalf("the manual has no recipe for %s", heading)
	}
	r := &recipe{t: t, args: strings.Fields(strings.ReplaceAll(command[1], "\\\n", ""))}
	const issuerArg = 3
	issuer, err := url.Parse(r.args[issuerArg])
	m.lab.must(err)
	r.clientID = r.args[slices.Index(r.args, "--client-id")+1]
	if o.Path, o.ClientID, o.Redirect = issuer.Path, r.clientID, labURL+"/login/callback"; !strings.Contains(section, "`"+o.Redirect+"`") {
		t.Errorf("the recipe does not register %s", o.Redirect)
	}
	r.provider = providertest.New(t, o)
	secret := filepath.Join(t.TempDir(), "secret.txt")
	m.lab.must(os.WriteFile(secret, []byte(providertest.Secret+"\n"), 0o600))
	r.args[issuerArg] = r.provider.Issuer
	r.args[slices.Index(r.args, "--client-secret-file")+1] = secret
	m.must(r.args...)
	r.node, err = url.Parse(m.client().URL())
	m.lab.must(err)
	return r
}

// RoundTrip sends the requests for labURL to the node, as DNS would. It reaches no host but the
// node and the provider.
func (r *recipe) RoundTrip(request *http.Request) (*http.Response, error) {
	request = request.Clone(request.Context())
	request.Close = true
	switch request.URL.Scheme + "://" + request.URL.Host {
	case labURL, "http://" + r.node.Host:
		request.Host = request.URL.Host
		request.URL.Scheme = "http"
		request.URL.Host = r.node.Host
	case r.provider.URL:
	default:
		return nil, fmt.Errorf("unexpected request to %s", request.URL)
	}
	return http.DefaultTransport.RoundTrip(request)
}

// expect signs in with a new browser, starting at the node's own address. want is "USER as ROLE",
// or a part of the error.
func (r *recipe) expect(account providertest.Claims, want string) {
	r.t.Helper()
	r.provider.SetAccount(account, providertest.Claims{"sub": account["sub"], "email": account["email"]})
	jar, err := cookiejar.New(nil)
	if err != nil {
		r.t.Fatal(err)
	}
	browser := &http.Client{Jar: jar, Transport: r}
	get := func(address string) string {
		r.t.Helper()
		response, err := browser.Get(address)
		if err != nil {
			r.t.Fatal(err)
		}
		defer func() { _ = response.Body.Close() }()
		body, err := io.ReadAll(response.Body)
		if err != nil {
			r.t.Fatal(err)
		}
		return html.UnescapeString(string(body))
	}
	button := regexp.MustCompile(`href="([^"]*/login/provider[^"]*)"`).FindStringSubmatch(get("http://" + r.node.Host + "/login"))
	if button == nil {
		r.t.Fatal("the sign-in page has no button for the provider")
	}
	got := get(button[1])
	var me api.Me
	if err := json.Unmarshal([]byte(get(labURL+"/api/me")), &me); err != nil {
		r.t.Fatal(err)
	}
	if me.User != "" {
		got = fmt.Sprintf("%s as %s", me.User, me.Role)
	}
	if !strings.Contains(got, want) || (me.User != "" && got != want) {
		r.t.Errorf("%v: want %q, got:\n%s", account, want, got)
	}
}
