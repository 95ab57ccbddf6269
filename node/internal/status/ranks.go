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

// reachRanks says whether another machine's firewall lets the ranks of an experiment through. Nobody listens at these ports now, so a
// machine that refuses is as good as one that answers: only a firewall is silent, or says that there is no way.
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
