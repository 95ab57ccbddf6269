#!/bin/sh
# Restart a running node with the new binary; a stopped node stays stopped. Experiments are separate
# processes and keep running.
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
	binary=$(systemctl show --property=ExecStart cvlab.service | sed -n 's/^ExecStart={ path=\(.*\) ; argv.*/\1/p')
	if [ -n "$binary" ] && [ "$binary" != /usr/bin/cvlab ]; then
		echo "warning: cvlab.service runs $binary, so this package does not upgrade the node" >&2
		echo "         To switch to the package: sudo /usr/bin/cvlab install && sudo rm $binary" >&2
		exit 0
	fi
	systemctl --no-block try-restart cvlab.service || true
fi
if [ -e /usr/local/bin/cvlab ]; then
	echo "warning: /usr/local/bin/cvlab comes before this package's /usr/bin/cvlab in PATH; remove it" >&2
fi
