package credential

import (
	"regexp"
	"strings"
	"sync"
)

// Removed takes the place of a credential in a backup. It is not a credential itself.
const Removed = "REMOVED_FROM_BACKUP"

// RemoveMailPasswords replaces the passwords in the addresses of mail servers with Removed.
func RemoveMailPasswords(text string) string {
	if !strings.Contains(text, "://") {
		return text
	}
	return mailPassword().ReplaceAllString(text, "${1}"+Removed+"@")
}

var mailPassword = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`((?i:smtps?)://[^\s/?#:]*:)[^\s/?#]+@`) })
