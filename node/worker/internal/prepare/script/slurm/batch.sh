#!/bin/sh
# Starts a Slurm job script. It sets the variables whose values are known only inside the run, which
# may be a container.
export PATH="$CVLAB_SLURM_DIR/bin:$PATH" CVLAB_SLURM_PID=$$
export SLURM_SUBMIT_DIR="$PWD" SLURM_TMPDIR="$CVLAB_SLURM_DIR/tmp" TMPDIR="${TMPDIR:-/tmp}"
if [ -n "${SLURM_GPUS_ON_NODE-}" ]; then
	export SLURM_JOB_GPUS="${CUDA_VISIBLE_DEVICES-}"
fi
if [ -e "$CVLAB_SLURM_DIR/seed.sh" ] && [ -z "${BASH_ENV-}" ]; then
	export BASH_ENV="$CVLAB_SLURM_DIR/seed.sh"
fi
mkdir -p "$SLURM_TMPDIR"
exec "$@"
