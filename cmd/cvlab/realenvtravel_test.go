//go:build integration

package main

import (
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// inConda activates the environment as conda does.
const inConda = `env=$HOME/envs/vision; export CONDA_PREFIX=$env PATH=$env/bin:$PATH; cd project; `

// createConda returns a script that installs packages from conda-forge, with a package cache that
// only the first machine has.
func createConda(t *testing.T, packages string) string {
	t.Helper()
	needs.Program(t, "gcc", "gcc")
	return `env=$HOME/envs/vision; MAMBA_ROOT_PREFIX=$HOME/mamba ` + needs.Program(t, "micromamba", "micromamba") +
		` create -q -y -p "$env" --override-channels -c conda-forge ` + packages
}

func TestRealCondaEnvironmentTravels(t *testing.T) {
	t.Parallel()
	person := map[string][]string{"m1": {"--accounts", "person"}}
	for name, o := range map[string]diskOptions{
		"root": {argsOf: person}, "ordinary": {ordinary: true}, "without mounts": {argsOf: person, noMounts: true},
	} {
		t.Run(name, func(t *testing.T) {
			l := newEnvironmentLab(t, o, createConda(t, "python=3.12"), inConda)
			prefix := l.local + "/envs/vision\n"
			if o.noMounts {
				prefix = l.machines[1].args[1]
			}
			// OpenSSL has the path of its certificates compiled in, and pip is a real console
			// script.
			l.sh(`cvlab run -f --device m3 --gpus 0 -- sh -ec 'pip --version; python -c "
import os, ssl, sys
path = ssl.get_default_verify_paths().openssl_cafile
print(\"certificates\", path.startswith(sys.prefix), os.path.exists(path))"'; touch "$env/new"`, "/site-packages/pip ", "certificates True True")
			// A venv brings the conda environment that it was created from.
			l.sh(`python -m venv ~/venv; unset CONDA_PREFIX; . ~/venv/bin/activate; cvlab run -f --device m2 --gpus 0 -- pip --version`, "/venv/lib/python3.12/site-packages/pip ")
			l.travels(prefix)
			if !o.ordinary {
				l.keepsPrivate(l.machines[1])
			}
		})
	}
}

func TestLargeTravelOfPyTorch(t *testing.T) {
	frameworks := needs.Frameworks(t)
	l := environmentLab{privateDisks: newPrivateDisks(t, true, nil, "--cpu-slots", "1"), enter: "export CONDA_PREFIX=$HOME/env PATH=$HOME/env/bin:$PATH; "}
	// The other machines have the environment's directory too, so it is hidden from them.
	for _, m := range l.machines[1:] {
		l.mustOn(m, `mount -t tmpfs none "$FRAMEWORKS"`, "FRAMEWORKS="+frameworks)
	}
	l.mustOn(l.machines[0], `ln -s "$FRAMEWORKS" env; mkdir project; cat > project/train.py <<'END'
import os, torch
model, x = torch.nn.Linear(1, 1), torch.rand(64, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.5)
for _ in range(300):
    optimizer.zero_grad()
    ((model(x) - 3 * x) ** 2).mean().backward()
    optimizer.step()
print("slope", round(model.weight.item()), "on", os.environ["CVLAB_NODE"])
END`, "FRAMEWORKS="+frameworks)
	// Each step stays within the time limit of one script.
	const train = " --gpus 0 -- python train.py"
	first := l.idIn(l.sh("cd project; cvlab run --device m2"+train, " new)\n"))
	l.sh("cvlab logs -f "+word(first), "slope 3 on m2")
	l.sh("cd project; cvlab run -f --device m2"+train, "(unchanged)", "slope 3 on m2")
}
