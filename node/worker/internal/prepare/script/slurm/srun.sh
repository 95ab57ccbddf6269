#!/usr/bin/env bash
# srun for jobs that were submitted with --sbatch. Every machine of a run executes the job script, so
# this starts only the tasks of its own machine. The exit code is the highest of those tasks.

fail() {
	echo "srun: error: $1" >&2
	exit 1
}

# count validates the value of the current option and stores it in the named variable.
count() {
	if [[ ! $2 =~ ^[0-9]{1,6}$ ]] || ((10#$2 < ${3:-1})); then
		fail "invalid value for $step_option: '$step_value'"
	fi
	printf -v "$1" %d $((10#$2))
}

step_nodes='' step_tasks='' step_per_node='' step_gpus='' step_list='' step_first=0 step_label='' step_kill=''
step_task_gpus=${SLURM_GPUS_PER_TASK-} step_bind=${SLURM_GPU_BIND-} step_cpus=${SLURM_CPUS_PER_TASK-}
step_exports=()
while [[ ${1-} == -* ]]; do
	step_option=$1 step_value=''
	shift
	case $step_option in
	--) break ;;
	--*=*) step_value=${step_option#*=} step_option=${step_option%%=*} ;;
	# Options without a value, or whose value must be attached.
	--label | --unbuffered | --verbose | --quiet | --exclusive | --exact | --overlap | --overcommit | --oversubscribe | \
		--kill-on-bad-exit | --no-kill | --pty | --preserve-env | --whole | --contiguous | --spread-job | --immediate | \
		--propagate | --disable-status | --quit-on-interrupt | --use-min-nodes | --nice | --mem-bind-verbose | --x11 | \
		--no-container-* | --container-mount-home | --container-remap-root | --container-writable | -[lukvQOsKEXIZH]) ;;
	-K[0-9]* | -I[0-9]*) step_value=${step_option:2} step_option=${step_option:0:2} ;;
	-[lukvQOsKEXIZH]?*)
		set -- "-${step_option:2}" "$@"
		step_option=${step_option:0:2}
		;;
	--help | --usage | -h | --version | -V)
		echo "srun of cvlab. Usage: srun [-N NODES] [-n TASKS] [--ntasks-per-node N] [-w HOSTS] [-l] [-K] COMMAND..."
		exit
		;;
	--* | -?)
		(($#)) || fail "$step_option requires a value"
		step_value=$1
		shift
		;;
	*) step_value=${step_option:2} step_option=${step_option:0:2} ;;
	esac
	case $step_option in
	-N | --nodes) count step_nodes "${step_value%%-*}" ;;
	-n | --ntasks) count step_tasks "$step_value" ;;
	--ntasks-per-node | --tasks-per-node) count step_per_node "$step_value" ;;
	-c | --cpus-per-task) [[ -z $step_value ]] || count step_cpus "$step_value" ;;
	-r | --relative) count step_first "$step_value" 0 ;;
	-w | --nodelist) step_list=$step_value ;;
	--gpus-per-task) count step_task_gpus "${step_value##*:}" 0 ;;
	-G | --gpus | --gpus-per-node | --gres) [[ $step_option == --gres && $step_value != gpu:* || ${step_value##*:} == *[!0-9]* ]] || count step_gpus "${step_value##*:}" 0 ;;
	--gpu-bind) step_bind=$step_value ;;
	-l | --label) step_label=1 ;;
	-K | --kill-on-bad-exit) step_kill=${step_value:-1} ;;
	-D | --chdir) cd -- "$step_value" || exit ;;
	-J | --job-name) export SLURM_JOB_NAME=$step_value ;;
	--export) IFS=, read -ra step_exports <<<"$step_value" ;;
	-o | --output | -e | --error) echo "srun: $step_option is ignored; the output is in the experiment's log" >&2 ;;
	--container | --container-image) fail "$step_option is not supported; submit with cvlab run --image IMAGE" ;;
	--multi-prog) fail "$step_option is not supported; start each program with its own srun" ;;
	esac
done
(($#)) || fail "no command given"
for step_value in "${step_exports[@]}"; do
	[[ $step_value != *=* ]] || export "${step_value?}"
done

# Choose the machines of the step, as indexes into the job's machines.
IFS=, read -ra step_hosts <<<"$SLURM_JOB_NODELIST"
step_self=${CVLAB_SLURM_RANK:-$SLURM_NODEID} step_on=()
if [[ -n $step_list ]] && ((${#step_hosts[@]} > 1)); then
	for step_value in ${step_list//,/ }; do
		for step_i in "${!step_hosts[@]}"; do
			if [[ ${step_hosts[step_i]} == "$step_value" && " ${step_on[*]} " != *" $step_i "* ]]; then
				step_on+=("$step_i")
				continue 2
			fi
		done
		fail "$step_value is not one of this job's machines ($SLURM_JOB_NODELIST)"
	done
else
	: "${step_nodes:=$((${#step_hosts[@]} - step_first))}"
	((step_nodes > 0 && step_first + step_nodes <= ${#step_hosts[@]})) || fail "the job has only ${#step_hosts[@]} machines; submit it with more --nodes"
	for ((step_i = 0; step_i < step_nodes && step_i < ${step_tasks:-$step_nodes}; step_i++)); do
		step_on+=($((step_first + step_i)))
	done
fi
step_nodes=${#step_on[@]}
if [[ -z $step_tasks && -z $step_per_node ]] && ((step_nodes == ${#step_hosts[@]})); then
	step_tasks=${SLURM_NTASKS-}
fi
: "${step_tasks:=$((step_nodes * ${step_per_node:-${SLURM_NTASKS_PER_NODE:-1}}))}"

# Scripts ask one machine for its address, and every machine needs the answer.
if ((step_tasks == 1 && ${#step_hosts[@]} > 1)) && [[ $1 == hostname ]]; then
	echo "${step_hosts[step_on[0]]}"
	exit
fi

# Distribute the tasks in blocks.
step_count=0 step_rank=0 step_names=''
for step_i in "${!step_on[@]}"; do
	step_names+=${step_names:+,}${step_hosts[step_on[step_i]]}
	if ((step_on[step_i] == step_self)); then
		step_count=$((step_tasks / step_nodes + (step_i < step_tasks % step_nodes)))
		step_rank=$((step_i * (step_tasks / step_nodes) + (step_i < step_tasks % step_nodes ? step_i : step_tasks % step_nodes)))
		export SLURM_NODEID=$step_i
	fi
done
((step_count > 0)) || exit 0

step_id=0
until (set -C && : >"$CVLAB_SLURM_DIR/step-$step_id") 2>/dev/null || [[ ! -e $CVLAB_SLURM_DIR/step-$step_id ]]; do
	step_id=$((step_id + 1))
done
step_per_node=$(((step_tasks + step_nodes - 1) / step_nodes))
export CVLAB_SLURM_RANK=$step_self SLURMD_NODENAME=${step_hosts[step_self]} SLURM_STEP_ID=$step_id SLURM_STEPID=$step_id
export SLURM_NTASKS=$step_tasks SLURM_NPROCS=$step_tasks SLURM_STEP_NUM_TASKS=$step_tasks
export SLURM_NNODES=$step_nodes SLURM_STEP_NUM_NODES=$step_nodes SLURM_STEP_NODELIST=$step_names
export SLURM_TASKS_PER_NODE=$step_per_node
((step_nodes == 1)) || SLURM_TASKS_PER_NODE+="(x$step_nodes)"
export SLURM_STEP_TASKS_PER_NODE=$SLURM_TASKS_PER_NODE
[[ -z $step_cpus ]] || export SLURM_CPUS_PER_TASK=$step_cpus
if ((step_tasks > 1)) || [[ -n ${SLURM_NTASKS_PER_NODE-} ]]; then
	export SLURM_NTASKS_PER_NODE=$step_per_node
fi
if ((${#step_hosts[@]} > 1)); then
	export PET_NNODES=$step_nodes PET_NODE_RANK=$SLURM_NODEID
	# Each machine computed its own values, and a random port would differ between them.
	((step_on[0] != 0)) || export MASTER_ADDR=${step_hosts[0]} MASTER_PORT=$CVLAB_SLURM_PORT
fi
if ((step_nodes > 1)); then
	# torchrun would derive both from the host name, which often resolves to a loopback address.
	export PET_LOCAL_ADDR=${PET_LOCAL_ADDR:-$SLURMD_NODENAME} PET_RDZV_CONF=${PET_RDZV_CONF:-is_host=$((SLURM_NODEID == 0))}
fi

# A step that requests only some of the machine's GPUs waits until that many are free, so that
# concurrent steps do not share them. Its tasks inherit the locks.
IFS=, read -ra step_devices <<<"${CUDA_VISIBLE_DEVICES-}"
step_visible=${#step_devices[@]}
[[ $step_bind != none ]] || step_task_gpus=''
step_wanted=${step_gpus:-$((${step_task_gpus:-0} * step_count))}
if ((step_wanted > 0 && step_wanted < ${#step_devices[@]})) && type -p flock >/dev/null; then
	while :; do
		step_taken=() step_locks=()
		for step_value in "${step_devices[@]}"; do
			((${#step_taken[@]} < step_wanted)) || break
			exec {step_lock}>"$CVLAB_SLURM_DIR/gpu-${step_value//\//-}"
			step_locks+=("$step_lock")
			! flock -n "$step_lock" || step_taken+=("$step_value")
		done
		((${#step_taken[@]} < step_wanted)) || break
		for step_lock in "${step_locks[@]}"; do exec {step_lock}>&-; done
		sleep "1.$((RANDOM % 10))"
	done
	step_devices=("${step_taken[@]}")
fi

# task replaces the current shell with the task of a local index.
task() {
	local index=$1 foreign='' own=("${step_devices[@]}")
	shift
	export SLURM_LOCALID=$index SLURM_PROCID=$((step_rank + index)) SLURM_TASK_PID=$BASHPID
	if ((${#own[@]} > 0)); then
		((${step_task_gpus:-0} == 0)) || own=("${own[@]:index * step_task_gpus % ${#own[@]}:step_task_gpus}")
		printf -v step_value '%s,' "${own[@]}"
		export CUDA_VISIBLE_DEVICES=${step_value%,} SLURM_STEP_GPUS=${step_value%,} SLURM_GPUS_ON_NODE=${#step_devices[@]}
		((${#own[@]} == step_visible)) || export PET_NPROC_PER_NODE=${#own[@]}
		# As under Slurm, a task that selects GPU 0 gets its own first one. If the script has selected
		# other GPUs than the run's, the Python hooks must still translate them.
		for step_value in "${own[@]}"; do
			[[ ,${CVLAB_VISIBLE_DEVICES-}, == *",$step_value,"* ]] || foreign=1
		done
		[[ -n $foreign ]] || export CVLAB_VISIBLE_DEVICES=$CUDA_VISIBLE_DEVICES
	fi
	[[ -z $step_label ]] || exec > >(label) 2> >(label >&2)
	exec -- "$@"
}

label() {
	trap '' TERM USR1 USR2
	while IFS= read -r step_value || [[ -n $step_value ]]; do printf '%s: %s\n' "$SLURM_PROCID" "$step_value"; done
}

((step_count > 1)) || [[ -n $step_label ]] || task 0 "$@"

step_pids=()
forward() { kill -s "$1" "${step_pids[@]}" 2>/dev/null; }
for step_value in HUP INT QUIT TERM USR1 USR2; do
	# shellcheck disable=SC2064
	trap "forward $step_value" "$step_value"
done
for ((step_i = 0; step_i < step_count; step_i++)); do
	# A background command ignores INT and QUIT and has no input, unless told otherwise.
	(
		trap - INT QUIT
		((step_rank + step_i == 0)) || exec </dev/null
		task "$step_i" "$@"
	) <&0 &
	step_pids[step_i]=$!
done

step_code=0
while ((${#step_pids[@]})); do
	# A trapped signal interrupts the wait, so statuses are collected separately.
	if [[ ${step_kill:-0} != 0 ]]; then sleep 0.5; else wait "${step_pids[@]:0:1}" 2>/dev/null; fi
	for step_i in "${!step_pids[@]}"; do
		! kill -0 "${step_pids[step_i]}" 2>/dev/null || continue
		wait "${step_pids[step_i]}"
		step_value=$?
		unset 'step_pids[step_i]'
		((step_value != 0)) || continue
		echo "srun: task $((step_rank + step_i)) exited with code $step_value" >&2
		[[ $step_kill == fired ]] || ((step_value < step_code)) || step_code=$step_value
		if [[ ${step_kill:-0} != 0 ]]; then
			step_kill=fired
			forward TERM
		fi
	done
done
exit "$step_code"
