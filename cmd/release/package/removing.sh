#!/bin/sh
# Stop the node when the package is removed, but not on an upgrade. Its data is left in place, and
# running experiments continue.
case "$1" in
remove | 0)
	if [ -d /run/systemd/system ]; then
		systemctl disable --now cvlab.service || true
	fi
	;;
esac
