package status

import (
	"context"
	"errors"
	"net"
	"strconv"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/node/worker"
)

// reachRanks checks that another machine's firewall allows traffic between the ranks of an
// experiment. Nothing listens on these ports yet, so a refused connection counts as success. Only a
// firewall drops the packets or reports the host as unreachable.
func reachRanks(ctx context.Context, mesh string) error {
	host, _, err := net.SplitHostPort(mesh)
	if err != nil {
		return err
	}
	dialer := net.Dialer{Timeout: 2 * time.Second}
	for _, port := range []int{worker.FirstPort, worker.LastPort} {
		conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(host, strconv.Itoa(port)))
		if err == nil {
			err = conn.Close()
		}
		if err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
			return err
		}
	}
	return nil
}
