//go:build full

package browser

import (
	"context"
	"sync"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/storage"
	"github.com/chromedp/chromedp"
)

// profile is one of the browser, with a tab. One test uses it after another: a new one costs a second, and runs the scripts of the pages cold.
type profile struct {
	ctx context.Context
	end func()

	mu   sync.Mutex
	hear func(event any)
}

// openProfile gives a profile that is free, or a new one.
func (c *chromium) openProfile(hear func(event any)) (*profile, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.free); n > 0 {
		s := c.free[n-1]
		c.free = c.free[:n-1]
		s.listen(hear)
		return s, nil
	}
	ctx, cancel := chromedp.NewContext(c.ctx, chromedp.WithNewBrowserContext())
	s := &profile{ctx: ctx, hear: hear, end: func() {
		_ = chromedp.Cancel(ctx)
		cancel()
	}}
	return s, chromedp.Listen(ctx, func(event any) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.hear != nil {
			s.hear(event)
		}
	})
}

func (s *profile) listen(hear func(event any)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hear = hear
}

// release frees the profile, with nothing left of the site that was looked at. When that fails, no other test gets it.
func (c *chromium) release(s *profile, site string) {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	_, err := chromedp.Run(ctx, chromedp.Evaluate[int]("1")) // all that the page has said is heard
	s.listen(nil)
	if err == nil {
		err = chromedp.Do(ctx, chromedp.Navigate("about:blank"))
	}
	if err == nil {
		_, err = chromedp.Call(ctx, storage.ClearDataForOrigin, storage.ClearDataForOriginParams{Origin: site, StorageTypes: "all"})
	}
	if err == nil {
		_, err = chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{})
	}
	if err != nil {
		s.end()
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.free = append(c.free, s)
}
