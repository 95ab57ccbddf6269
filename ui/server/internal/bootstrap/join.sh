#!/bin/sh
# Installs cvlab on this machine as a systemd service, and joins the cluster of the node that served
# this script. Arguments go to "cvlab install":
#
#   curl ... | CVLAB_JOIN_TOKEN=... sh -s -- --server-only
set -eu

url=@URL@
pin=@PIN@
peer=@PEER@
arch=@ARCH@
sha256=@SHA256@
target=/usr/local/bin/cvlab

fail() {
	printf 'cvlab: %s\n' "$1" >&2
	shift
	printf '%s\n' "$@" >&2
	exit 1
}

as_root() {
	if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi
}

# download installs the node's binary as $target.
download() {
	build="Build cvlab on this machine (go build ./cmd/cvlab), copy it to $target, and paste the line again"
	here=$(uname -m)
	case $here in
	x86_64) here=amd64 ;;
	aarch64) here=arm64 ;;
	esac
	[ "$here" = "$arch" ] || fail "this machine is $here, but $url has only the binary for $arch" "$build"

	file=$(mktemp)
	trap 'rm -f "$file"' EXIT
	trap 'exit 1' HUP INT TERM
	id=${token#*_}
	echo "Downloading cvlab from $url" >&2
	status=$(curl -gsSk --pinnedpubkey "$pin" -o "$file" -w '%{http_code}' "$url/join/${id%%_*}/cvlab") ||
		fail "the download failed" "Check the connection to $url, and paste the line again"
	[ "$status" != 404 ] ||
		fail "the join token is unknown, used up or expired" "Get a new line on a member: cvlab token create --join"
	[ "$(sha256sum <"$file")" = "$sha256  -" ] ||
		fail "the download does not have the expected SHA-256 digest (HTTP status $status)" "Paste the line again"

	# The binary is tested next to its final name, because /tmp may be mounted with noexec.
	as_root install -D -m 755 "$file" "$target.new"
	if ! "$target.new" version >/dev/null; then
		as_root rm -f "$target.new"
		fail "the binary of $url does not run here; it may need a newer glibc" "$build"
	fi
	as_root mv "$target.new" "$target"
}

main() {
	token=${CVLAB_JOIN_TOKEN:-}
	unset CVLAB_JOIN_TOKEN
	[ -n "$token" ] || fail "CVLAB_JOIN_TOKEN is not set" "Get the whole line on a member: cvlab token create --join"
	[ -d /run/systemd/system ] ||
		fail "systemd is not running here" "On Linux, copy the cvlab binary to this machine and run: cvlab join $peer"
	[ "$(id -u)" = 0 ] || command -v sudo >/dev/null || fail "sudo is not installed" "Paste the line as root"

	# An installed binary may belong to a package or to a running node, so it is never replaced.
	if [ ! -x "$target" ] && [ -x /usr/bin/cvlab ]; then target=/usr/bin/cvlab; fi
	if [ -x "$target" ]; then
		echo "Using the installed $target" >&2
	else
		download
	fi
	# Arguments would expose the token to ps and to sudo's log.
	printf '%s\n' "$token" | as_root "$target" install --join "$peer" --token-file /dev/stdin "$@"
}

main "$@"
