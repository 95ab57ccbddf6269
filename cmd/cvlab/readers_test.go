//go:build full

package main

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestReadersAndUsageOfAProject(t *testing.T) {
	l := newLab(t, 1)
	m, _ := l.leader()
	m.must("token", "create", "--user", "ana", "--role", "member")
	l.waitStatus(m, l.submit(m, api.AddRequest{Command: []string{"true"}, Project: "thesis", Device: "cpu"}), fsm.Completed)
	for _, c := range []struct {
		args, want string
		code       int
	}{
		{"project readers thesis", "thesis all users", 0},
		{"project readers thesis --add ana", "thesis ana - (private 1)", 0},
		{"project show thesis", "readers ana", 0},
		{"project readers thesis --remove ana", "thesis (private)", 0},
		{"project readers later --private", "(private 2)", 0},
		{"project readers thesis --public", "thesis all users", 0},
		{"project readers", "PUBLIC ALIAS later", 0},
		{"project readers thesis --public --add ana", "--public cannot be combined", exitUsage},
		{"project readers --private", "Missing project name", exitUsage},
		{"gpu usage --since 2d", "AVG WAIT DISK", 0},
		{"gpu usage --since 2d --csv", ",idle_gpu_seconds,disk_bytes ", 0},
	} {
		stdout, stderr, code := m.cvlab(strings.Fields(c.args)...)
		if got := strings.Join(strings.Fields(stdout+stderr), " "); code != c.code || !strings.Contains(got, c.want) {
			t.Errorf("cvlab %s: exit code %d, %q; want %d, %q", c.args, code, got, c.code, c.want)
		}
	}
}
