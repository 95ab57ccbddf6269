# shellcheck shell=bash
# Functions for bash and zsh that undo what startup files do to a run's variables. A shell gets back
# the values that it was started with, so a nested shell follows a deliberate change in its parent.

# __cvlab_save records those values. They are exported, because a startup file may exec another shell.
__cvlab_save() {
	local entry quoted
	__cvlab_saved=${__cvlab_saved:-${CVLAB_SAVED_VARIABLES-}}
	[[ -n $__cvlab_saved || ! -r /proc/$$/environ ]] || while IFS= read -r -d '' entry; do
		if [[ " $__cvlab_exact ${CVLAB_KEPT_VARIABLES-} " == *" ${entry%%=*} "* ]]; then
			printf -v quoted %q "${entry#*=}"
			__cvlab_saved+=" ${entry%%=*}=$quoted"
		fi
	done <"/proc/$$/environ"
	export CVLAB_SAVED_VARIABLES="$__cvlab_saved"
}

# These variables are also unset again if the shell was started without them.
__cvlab_exact='PATH PYTHONPATH LD_LIBRARY_PATH PYTHONHOME VIRTUAL_ENV CONDA_PREFIX CONDA_DEFAULT_ENV CONDA_SHLVL'
__cvlab_exact+=' CUDA_VISIBLE_DEVICES CUDA_DEVICE_ORDER HIP_VISIBLE_DEVICES ROCR_VISIBLE_DEVICES GPU_DEVICE_ORDINAL'

# __cvlab_extend appends to the search path named $1 the directories of $2 that it lacks.
__cvlab_extend() {
	local rest="$2:" dir value
	eval "value=\${$1-}"
	while [[ -n $rest ]]; do
		dir=${rest%%:*} rest=${rest#*:}
		[[ -z $dir || :$value: == *":$dir:"* ]] || value=${value:+$value:}$dir
	done
	[[ -z $value ]] || export "$1=$value"
}

__cvlab_restore() {
	__cvlab_save
	[[ ${CVLAB_SAVED_VARIABLES-} == *' PATH='* ]] || return 0
	local programs="${PATH-}" modules="${PYTHONPATH-}" libraries="${LD_LIBRARY_PATH-}" venv="${VIRTUAL_ENV-}"
	eval "unset $__cvlab_exact CVLAB_SAVED_VARIABLES; export $CVLAB_SAVED_VARIABLES"
	__cvlab_extend PATH "$programs"
	__cvlab_extend PYTHONPATH "$modules"
	__cvlab_extend LD_LIBRARY_PATH "$libraries"
	# The prompt must not name an environment that is no longer active.
	local active="${VIRTUAL_ENV:-${CONDA_DEFAULT_ENV-}}" label
	for label in "${venv:+(${venv##*/}) }" "${CONDA_PROMPT_MODIFIER-}"; do
		if [[ -n $label && ${PS1-} == *"$label"* ]]; then
			export CONDA_PROMPT_MODIFIER="${active:+(${active##*/}) }"
			PS1=${PS1%%"$label"*}$CONDA_PROMPT_MODIFIER${PS1#*"$label"}
		fi
	done
}
