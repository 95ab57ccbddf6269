#!/bin/sh
# Restart a running node with the new binary; a stopped node stays stopped. Experiments are separate
# processes and keep running.
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
	systemctl --no-block try-restart cvlab.service || true
fi
