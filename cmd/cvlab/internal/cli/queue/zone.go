package queue

import (
	"os"
	"strings"
	"time"
)

// zoneHere names this machine's time zone for a server: a name such as Asia/Seoul, which also knows summer time, or else what it is ahead of UTC now.
func zoneHere() string {
	name := os.Getenv("TZ")
	if name == "" {
		link, _ := os.Readlink("/etc/localtime") // a file, or none, says nothing
		_, name, _ = strings.Cut(link, "/zoneinfo/")
	}
	name = strings.TrimPrefix(name, ":")
	if _, err := time.LoadLocation(name); name != "" && err == nil {
		return name
	}
	return time.Now().Format("-07:00")
}
