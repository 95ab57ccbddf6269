//go:build full

package browser

import (
	"context"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
)

// The manual can be read in both languages and searched, and its links navigate between pages.
func TestHelp(t *testing.T) {
	l := newLab(t)
	x := l.open("/help")
	x.read("Troubleshooting", ".contents")
	if eval[bool](x, `!!document.querySelector(".empty")`) {
		t.Error("the front page says that a page is missing")
	}
	x.accessible()
	x.click(".contents a", "Operating a cluster")
	x.read("8001/tcp", "article")
	x.see("article pre [data-token]")
	x.click(".outline a", "Firewall")
	x.read("Firewall", ".outline [aria-current]")
	x.accessible()
	x.picture("help")
	x.size(390, 800)
	x.picture("help-phone")
	x.size(1280, 900)

	x.goTo("/help/cluster#firewall")
	x.until(`document.querySelector(".body").scrollTop > 0 && document.querySelector("#firewall").getBoundingClientRect().top < innerHeight`)
	x.dress(look{"ko", "light", 1280})
	x.read("방화벽", "article #firewall")

	x.press("/")
	x.write("ufw")
	x.read("클러스터 운영 › 방화벽", ".found")
	x.accessible()
	x.picture("help-found")
	x.click(".found a", "Firewall")
	x.read("ufw allow", "article")
	x.until(`!document.querySelector(".found")`)
	x.walk("/help?find=out+of+memory")
	x.read("CUDA out of memory", ".found li:first-child a")
	x.goTo("/help/nothing-of-the-kind")
	x.read("Page not found")
}

// A user who cannot sign in can read how to do so.
func TestHelpWithoutSignIn(t *testing.T) {
	l := newLab(t)
	x := l.open("/help")
	x.allow("401")
	x.do(func(ctx context.Context) error {
		_, err := chromedp.Call(ctx, network.ClearBrowserCookies, cdp.Empty{})
		return err
	})
	x.goTo("/help/cluster#network")
	x.read("8001/tcp", "article")
	x.read("Sign in", ".banner")
	x.picture("help-signed-out")
}
