# shellcheck shell=bash
# Activates a run's environments, and then runs its command. The node appends the steps, between
# calls of __cvlab_begin and __cvlab_end.

__cvlab_command=("$@") __cvlab_directory=$PWD
set --
declare -A __cvlab_before

__cvlab_begin() {
	local name
	for name in "$@" $(compgen -e); do # a minimal bash lacks compgen
		[[ ! ${!name+set} ]] || __cvlab_before[$name]=${!name}
	done
}

# __cvlab_venv reads the script of the venv $1 for what users have added to it. The path that the
# script itself contains is wrong in a venv that was moved.
__cvlab_venv() {
	# shellcheck disable=SC2034 # the venv's script reads it
	local VIRTUAL_ENV_DISABLE_PROMPT=1 __cvlab_prefix=$1
	unset _OLD_VIRTUAL_PATH
	PATH=${PATH#"$1/bin:"}
	shift
	. "$__cvlab_prefix/bin/activate"
	[[ ${VIRTUAL_ENV-} == "$__cvlab_prefix" && :$PATH: == *":$VIRTUAL_ENV/bin:"* ]] || PATH=$__cvlab_prefix/bin:$PATH
}

# __cvlab_pin makes the Python in $1 load cvlab's hooks even if a script replaces PYTHONPATH. $1 must
# be under the run's private layer, which a link may lead out of.
__cvlab_pin() {
	local dir line='import os, sys; sys.path[:0] = filter(None, [os.environ.get("CVLAB_HOOKS_DIR")])'
	for dir in "$1"/lib/python3*/site-packages; do
		[[ -L $1/lib || -L ${dir%/*} || -L $dir || -e $dir/cvlab-hooks.pth ]] ||
			echo "$line" 2>/dev/null >"$dir/cvlab-hooks.pth"
	done
}

# __cvlab_end restores the variables that its arguments name. A search path may have been extended.
__cvlab_end() {
	set +eu
	local name IFS=$' \n' hooks=${__cvlab_before[PYTHONPATH]%%:*}
	for name; do
		if [[ ! ${__cvlab_before[$name]+set} ]]; then
			unset "$name"
		elif [[ $name != *PATH || :${!name}: != *":${__cvlab_before[$name]}:"* ]]; then
			export "$name=${__cvlab_before[$name]}"
		fi
	done
	[[ -z $hooks || $PYTHONPATH: == "$hooks":* ]] || export PYTHONPATH=$hooks${PYTHONPATH:+:$PYTHONPATH}
	[[ $PWD == "$__cvlab_directory" ]] || cd "$__cvlab_directory" || exit
	for name in $(compgen -e -X '*PWD'); do
		[[ ${!name} == "${__cvlab_before[$name]}" || $name == PS1 ]] || CVLAB_KEPT_VARIABLES+=" $name"
	done
	if [[ ${__cvlab_command[0]} != */* ]] && ! type -P -- "${__cvlab_command[0]}" >/dev/null; then
		echo "cvlab: ${__cvlab_command[0]}: command not found in the run's PATH ($PATH); install it in the environment" >&2
		exit 127
	fi
	exec -- "${__cvlab_command[@]}"
}
