# shellcheck shell=bash
# Functions that the scripts in this directory share. Source it from the repository's root.

step() { printf '\n== %s (%ds)\n' "$*" "$SECONDS"; }

# setup_full_run installs all that the tests need, and configures Go for a run that skips nothing.
setup_full_run() {
	# A missing requirement is a failure, and the tests that need the whole machine run too.
	export CVLAB_TEST=all
	# Releases are built with -trimpath, so nothing is compiled twice. No step uses a debugger.
	# The tag adds the tests that the quick run does not even compile.
	export GOFLAGS='-trimpath -gcflags=all=-dwarf=false -tags=full'
	# Compilers, linkers and simulations otherwise spend a third of their time on collecting garbage.
	export GOGC=400

	local need missing=() needs=( # COMMAND:DEBIAN_PACKAGE
		gcc:gcc make:make git:git python3:python3 curl:curl
		ip:iproute2 nft:nftables                # hosts in network namespaces
		mkfs.ext4:e2fsprogs fsfreeze:util-linux # disks that hang
		systemd-analyze:systemd                 # the unit file
		chromium:chromium                       # the web UI
		firefox-esr:firefox-esr                 # its main flows in a second browser
		chromium-headless-shell:chromium-headless-shell
		ssh:openssh-client rsync:rsync          # access to runs
		tmux:tmux zsh:zsh                       # shells in runs
		nginx:nginx                             # the manual's reverse proxy
		etcd:etcd-server tsp:task-spooler       # peers in cmd/bench
	)
	for need in "${needs[@]}"; do
		command -v "${need%%:*}" >/dev/null || missing+=("${need#*:}")
	done
	# Trainings are tested with Debian's PyTorch, data with its LMDB and fsspec, the manual's examples with its requests.
	/usr/bin/python3 -c 'import torch, torchvision, yaml, requests, lmdb, fsspec' 2>/dev/null ||
		missing+=(python3-torch python3-torchvision python3-yaml python3-requests python3-lmdb python3-fsspec)
	((${#missing[@]} == 0)) || install_packages "${missing[@]}"
}

install_packages() {
	apt-get update -q
	DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends \
		-o Dpkg::Options::=--force-unsafe-io "$@"
}

# conda_env creates an environment from conda-forge.
conda_env() {
	command -v micromamba >/dev/null || { echo "install micromamba: https://mamba.readthedocs.io"; return 1; }
	micromamba create -qy -p "$1" -c conda-forge "${@:2}"
}

# libraries_env creates an environment with the libraries of the quick starts, and further packages.
# The versions are fixed, so that the verdict on a commit can be repeated.
libraries_env() {
	conda_env "$1" python=3.12 'pytorch=2.10=cpu*' torchvision tensorboard lightning=2.6 transformers=5.17 \
		accelerate=1.13 ultralytics=8.4 'libopencv=*=headless*' keras=3.15 hydra-core=1.3 wandb=0.25 datasets=5 python-lmdb "${@:2}"
}

# check_layout fails if the top level has an entry that does not belong there, or if a Go file is
# not formatted.
check_layout() {
	local extra unformatted
	extra=$(git ls-files --cached --others --exclude-standard | cut -d/ -f1 | sort -u |
		grep -vxE 'node|cluster|fsm|executor|ui|cmd|go\.mod|go\.sum|README\.md|\..*' || true)
	[[ -z $extra ]] || { echo "the top level has more than the layout allows: $extra"; return 1; }
	unformatted=$(gofmt -l node cluster fsm executor ui cmd)
	[[ -z $unformatted ]] || { echo "run gofmt -w on: $unformatted"; return 1; }
}

# packages_with prints the packages that have a test file in which a pattern occurs.
packages_with() { git grep -lE "$1" -- '*_test.go' | xargs -r dirname | sort -u | sed 's|^|./|'; }

# tests_with prints the sorted names of the tests in the given packages whose code has a pattern.
tests_with() {
	local package
	for package in "${@:2}"; do
		awk -F'[ (]' -v pattern="$1" '/^func /{name=$2} $0 ~ pattern && name ~ /^Test/ {print name}' "$package"/*_test.go
	done | sort -u
}
