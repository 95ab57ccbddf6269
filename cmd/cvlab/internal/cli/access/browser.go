package access

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
)

// openBrowser shows url in the user's browser, without waiting for it. It does nothing on a machine
// without a desktop.
func openBrowser(url string) error {
	words := browserCommand(runtime.GOOS, os.Getenv)
	if len(words) == 0 {
		return nil
	}
	browser := exec.Command(words[0], append(words[1:], url)...)
	if err := browser.Start(); err != nil {
		return fmt.Errorf("start %s: %w", words[0], err)
	}
	return browser.Process.Release()
}

// browserCommand returns the command that opens a URL, or nil if there is no desktop.
func browserCommand(system string, getenv func(string) string) []string {
	if browser := strings.TrimSpace(getenv("BROWSER")); browser != "" {
		if _, err := exec.LookPath(browser); err == nil { // a path may contain spaces
			return []string{browser}
		}
		return strings.Fields(browser)
	}
	switch {
	case getenv("SSH_CONNECTION") != "":
		return nil
	case system == "darwin":
		return []string{"open"}
	case system == "windows":
		return []string{"rundll32", "url.dll,FileProtocolHandler"}
	case getenv("DISPLAY") != "" || getenv("WAYLAND_DISPLAY") != "":
		return []string{"xdg-open"}
	}
	return nil
}
