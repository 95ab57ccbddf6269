#!/bin/sh
# Starts one rank on each machine, and passes it its number and an address that changes.
exec "$PYTHON" "$(dirname "$0")/ranks.py" --rank "$NODE_RANK" --job "tcp://$MASTER_ADDR:$CVLAB_ATTEMPT" "$@"
