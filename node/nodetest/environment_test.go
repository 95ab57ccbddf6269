//go:build full

package nodetest_test

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
)

// setNodeEnvironment sets credentials and shared settings in the environment of the node, which
// runs in this process.
func setNodeEnvironment(t *testing.T) {
	for name, value := range map[string]string{
		"HF_TOKEN": "nodemarker", "AWS_SECRET_ACCESS_KEY": "nodemarker/1", "CVLAB_SOMETHING": "nodemarker", "NCCL_PLUGIN_API_KEY": "nodemarker",
		"PIP_INDEX_URL": "https://lab:nodemarker@pypi.invalid/simple", "ftp_proxy": "http://lab:nodemarker@proxy.invalid:3128",
		"ALL_PROXY": "lab:nodemarker@proxy.invalid:1080", "FTP_PROXY": "http://proxy.invalid:3128", "NCCL_DEBUG": "WARN", "LAB_NOTE": "ordinary",
	} {
		t.Setenv(name, value)
	}
}

func wantSharedSettingsOnly(t *testing.T, env string) {
	t.Helper()
	for line := range strings.Lines(env) {
		if strings.Contains(line, "nodemarker") {
			t.Errorf("another user's job has the node's %s", line)
		}
	}
	for _, shared := range []string{"FTP_PROXY=http://proxy.invalid:3128\n", "NCCL_DEBUG=WARN\n"} {
		if !strings.Contains(env, shared) {
			t.Errorf("the job lacks %s", shared)
		}
	}
}

func TestJobsWithTheirOwnAccountLackTheNodesEnvironment(t *testing.T) {
	needs.Root(t)
	setNodeEnvironment(t)
	env := newPerson(t, peoplesLab(t), "nobody-here").says("env")
	if wantSharedSettingsOnly(t, env); strings.Contains(env, "LAB_NOTE") {
		t.Error("the job has a variable of the node that is not a shared setting")
	}
}

func TestJobsWithTheNodesAccountLackItsCredentials(t *testing.T) {
	setNodeEnvironment(t)
	m := nodetest.Start(t, 1).Nodes[0]
	env := newPerson(t, m, "bob").says("env")
	if wantSharedSettingsOnly(t, env); !strings.Contains(env, "LAB_NOTE=ordinary\n") {
		t.Error("the job lacks an ordinary variable of the node")
	}
	// The node's own user.
	m.WaitStatus(m.Run(`test "$HF_TOKEN" = nodemarker -a -z "$CVLAB_SOMETHING"`), fsm.Completed)
}
