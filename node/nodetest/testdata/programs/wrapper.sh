#!/bin/sh
# Drops its own arguments, and passes the current time.
"$PYTHON" -c 'import sys; assert len(sys.argv) == 1' &&
	"$PYTHON" "$(dirname "$0")/ownparser.py" "name=$(date +%Y%m%d-%H%M%S%N)"
