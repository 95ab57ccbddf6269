#!/bin/sh
# Starts a Slurm job script. It sets the variables whose values are known only inside the run, which
# may be a container. Sessions pass through it too.
export PATH="$CVLAB_SLURM_DIR/bin:$PATH"
export SLURM_SUBMIT_DIR="$PWD" SLURM_TMPDIR="$CVLAB_SLURM_DIR/tmp" TMPDIR="${TMPDIR:-/tmp}"
if [ -n "${SLURM_GPUS_ON_NODE-}" ]; then
	export SLURM_JOB_GPUS="${CUDA_VISIBLE_DEVICES-}"
fi
if [ -z "${CVLAB_SESSION_MARK-}" ]; then
	echo $$ >"$CVLAB_SLURM_DIR/pid"
	if [ -e "$CVLAB_SLURM_DIR/seed.sh" ]; then
		export CVLAB_SLURM_BASH_ENV="${BASH_ENV-}" BASH_ENV="$CVLAB_SLURM_DIR/seed.sh"
	fi
fi
mkdir -p "$SLURM_TMPDIR"
exec "$@"
