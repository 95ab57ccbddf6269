// Package lazyregexp compiles regular expressions on first use.
package lazyregexp

import (
	"regexp"
	"sync"
)

// New returns a pattern that is compiled when it is first needed. All of them together would cost
// every start of the program milliseconds, and most commands need none.
func New(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}
