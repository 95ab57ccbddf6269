package membership

import (
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// OpenPorts returns the command that opens ports in the kind of firewall that this machine has; the
// other machines usually have the same. Ports have the form "8001/tcp".
func OpenPorts(ports ...string) string {
	_, err := exec.LookPath("firewall-cmd")
	return PortCommand(err == nil, ports)
}

// PortCommand is like OpenPorts, for a machine with firewalld or else with ufw.
func PortCommand(firewalld bool, ports []string) string {
	var parts []string
	for _, p := range ranges(ports) {
		if firewalld {
			parts = append(parts, "--add-port="+p)
		} else {
			parts = append(parts, "sudo ufw allow "+strings.Replace(p, "-", ":", 1))
		}
	}
	if firewalld {
		return "sudo firewall-cmd --permanent " + strings.Join(parts, " ") + " && sudo firewall-cmd --reload"
	}
	return strings.Join(parts, " && ")
}

// ranges merges consecutive ports of one protocol, as in "8000-8002/tcp".
func ranges(ports []string) []string {
	type span struct {
		proto    string
		from, to int
	}
	var all []span
	for _, p := range ports {
		port, proto, _ := strings.Cut(p, "/")
		if n, err := strconv.Atoi(port); err == nil {
			all = append(all, span{proto, n, n})
		}
	}
	slices.SortFunc(all, func(a, b span) int {
		if a.proto != b.proto {
			return strings.Compare(a.proto, b.proto)
		}
		return a.from - b.from
	})
	var out []string
	for i := 0; i < len(all); {
		s := all[i]
		for i++; i < len(all) && all[i].proto == s.proto && all[i].from <= s.to+1; i++ {
			s.to = all[i].to
		}
		text := strconv.Itoa(s.from)
		if s.to > s.from {
			text += "-" + strconv.Itoa(s.to)
		}
		out = append(out, text+"/"+s.proto)
	}
	return out
}
