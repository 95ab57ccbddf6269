#!/usr/bin/env bash
# The scontrol commands that job scripts use.

fail() {
	echo "scontrol: error: $1" >&2
	exit 1
}

# expand prints the names of a host list entry such as gpu[01-03,7].
expand() {
	if [[ $1 != *\[*\]* ]]; then
		echo "$1"
		return
	fi
	local prefix=${1%%\[*} rest=${1#*\[} span first n
	local spans=${rest%%\]*}
	for span in ${spans//,/ }; do
		[[ $span =~ ^[0-9]+(-[0-9]+)?$ ]] || fail "invalid host list: $1"
		first=${span%-*}
		for ((n = 10#$first; n <= 10#${span#*-}; n++)); do
			expand "$(printf '%s%0*d%s' "$prefix" ${#first} "$n" "${rest#*\]}")"
		done
	done
}

# check_job fails unless its argument is empty or names this job.
check_job() {
	case ${1-} in
	"" | "$SLURM_JOB_ID" | "${SLURM_ARRAY_JOB_ID-}_${SLURM_ARRAY_TASK_ID-}") ;;
	*) fail "$1 is not this job ($SLURM_JOB_ID); use cvlab show or cvlab retry for other experiments" ;;
	esac
}

while [[ ${1-} == -* ]]; do shift; done
case "${1-} ${2-}" in
"show hostname" | "show hostnames")
	list=${3:-$SLURM_JOB_NODELIST}
	entry='^[, ]*(([^][, ]|\[[^]]*\])+)(.*)$'
	while [[ $list =~ $entry ]]; do
		list=${BASH_REMATCH[3]}
		expand "${BASH_REMATCH[1]}"
	done
	;;
"show job" | "show jobid" | "show job="* | "show jobid="*)
	[[ ${3-} == -* ]] || check_job "${3-}"
	echo "JobId=$SLURM_JOB_ID JobName=$SLURM_JOB_NAME"
	echo "   JobState=RUNNING Requeue=1 Restarts=${SLURM_RESTART_COUNT:-0}"
	echo "   NodeList=$SLURM_JOB_NODELIST"
	echo "   BatchHost=${SLURM_JOB_NODELIST%%,*}"
	echo "   NumNodes=$SLURM_JOB_NUM_NODES NumTasks=${SLURM_NTASKS:-$SLURM_JOB_NUM_NODES}"
	echo "   WorkDir=$SLURM_SUBMIT_DIR"
	;;
"requeue "*)
	check_job "${2-}"
	# The node finds this file when the job has exited, and queues the experiment again.
	: >"$CVLAB_SLURM_DIR/requeue" || exit
	read -r stat <"/proc/$(<"$CVLAB_SLURM_DIR/pid")/stat" || exit 0
	read -r _ _ group _ <<<"${stat##*) }"
	trap '' TERM
	(sleep 30 && kill -KILL -- "-$group") </dev/null &>/dev/null &
	kill -TERM -- "-$group"
	;;
*) fail "cvlab supports only: scontrol show hostnames, scontrol show job, scontrol requeue" ;;
esac
