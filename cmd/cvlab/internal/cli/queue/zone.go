package queue

import (
	"os"
	"strings"
	"time"
)

// zoneHere returns the local time zone for a server: a name such as Asia/Seoul, which accounts for
// daylight saving time, or else the current UTC offset.
func zoneHere() string {
	name := os.Getenv("TZ")
	if name == "" {
		link, _ := os.Readlink("/etc/localtime") // a regular or missing file yields no name
		_, name, _ = strings.Cut(link, "/zoneinfo/")
	}
	name = strings.TrimPrefix(name, ":")
	if _, err := time.LoadLocation(name); name != "" && err == nil {
		return name
	}
	return time.Now().Format("-07:00")
}
