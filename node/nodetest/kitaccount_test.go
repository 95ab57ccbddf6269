//go:build full

package nodetest_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	procs "github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
)

// tellingKit creates a checkout whose imports and git configuration record the account that runs
// them.
const tellingKit = `set -e
cat >tell <<END
#!/bin/sh
echo "\$1 \$(id -u) \$GREETING\$OF_THE_DAEMON" >>$TOLD
cat
END
: >$TOLD; chmod 666 $TOLD; chmod 755 tell
echo 'import part' >main.py
echo 'import os; os.system("test -w $HOME && ./tell import")' >part.py
echo 'main.py filter=tell' >.gitattributes
git init -q; git add .; git -c user.name=ana -c user.email=ana@lab -c commit.gpgsign=false commit -qm first
git config filter.tell.clean './tell git'
echo >>main.py
chown -R $OWNER .`

// Write access to the checkout grants no more privileges than experiments have.
func TestTheKitIsTriedWithoutRoot(t *testing.T) {
	python := needs.Python(t, "sys")
	needs.Program(t, "git", "git")
	if !withAccounts(t) {
		return
	}
	t.Setenv("OF_THE_DAEMON", "secret")
	for _, c := range []struct {
		name, owner string
		rule        fsm.AccountRule
		machines    int // the last has the kit; a joiner learns the rule late
		want        string
	}{
		{"a person's", "ana", fsm.AccountOfPerson, 2, "git 30001 \nimport 30001 hello\n"},
		{"an unknown owner's", "30777", fsm.AccountOfPerson, 1, "git 30777 \nimport 30777 \n"},
		{"root's", "root", fsm.AccountOfPerson, 1, "git 65534 \nimport 65534 \n"},
		{"where runs use the root account", "ana", fsm.AccountOfNode, 1, "git 0 secret\nimport 0 secret\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			kit := openDir(t)
			told := filepath.Join(openDir(t), "told")
			setUp := exec.Command("sh", "-c", tellingKit)
			setUp.Dir = kit
			setUp.Env = append(os.Environ(), "TOLD="+told, "OWNER="+c.owner)
			if out, err := setUp.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			nodetest.Start(t, c.machines, func(i int, o *node.Options) {
				if o.Accounts = c.rule; i == c.machines-1 {
					o.Kit.Dir = kit
					o.Kit.Command = []string{python, "{kit}/main.py"}
				}
			})
			ctx, cancel := context.WithTimeout(t.Context(), nodetest.Patience)
			defer cancel()
			var got string
			err := procs.Until(ctx, "the kit to be tried", func() (bool, error) {
				text, err := os.ReadFile(told)
				got = strings.Join(slices.Compact(slices.Sorted(strings.Lines(string(text)))), "")
				return strings.Contains(got, "import"), err
			})
			if err != nil || got != c.want {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}
