#!/bin/sh
# This is a run's cp, find, rsync and tar. It treats the links to the submitter's directories as the
# directories that she has there. A search would otherwise skip their files, and a copy would be a
# link, through which the program changes the original. cvlab_hooks/links.py does so for Python.

cvlab_variables=$(export -p) cvlab_functions=''
name=${0##*/}
arguments="$name $* "
tool=$(PATH=${PATH##*"${0%/*}":} && command -v "$name")
[ "${tool:-$0}" != "$0" ] || tool=$(command -pv "$name") || {
	echo "$name: command not found" >&2
	exit 127
}
newline='
'
IFS=$newline
set -f

# run executes a command in the caller's environment, whose variables may have the names of ours.
run() {
	command eval "$cvlab_variables" 2>/dev/null # some may be read-only
	eval "exec ${cvlab_functions:+env $cvlab_functions} \"\$@\""
}

# stand_ins prints the links at or below a path that lead to their own or former place in the
# original tree, or to the substitute for the directory of a laptop.
# It prints none in an image with BusyBox.
stand_ins() {
	[ -n "$CVLAB_CODE_ORIGIN" ] && { [ -d "$1" ] || [ -h "$1" ]; } || return 0
	root=$(realpath -m -- "$CVLAB_CODE_ROOT" 2>/dev/null) || return 0
	directory=$1 last=.
	[ ! -h "$1" ] || directory=$(dirname -- "$1") last=${1##*/}
	directory=$(realpath -m -- "$directory")
	case $directory/ in "${root%/*}"/*) ;; *) return ;; esac
	place=$(realpath -m --relative-to="$root" -- "$directory")/$last
	for origin in $CVLAB_CODE_ORIGIN; do
		original=$(realpath -ms -- "$origin/$place")
		command -p find "$1" -xdev -type l -printf '%p\n%P\n%l\n' 2>/dev/null |
			while read -r link && read -r below && read -r target; do
				case $target in
				"$original${below:+/$below}" | */by-code/*) [ -h "$target" ] || printf '%s\n' "$link" ;;
				"$origin"/*) [ -e "$root${target#"$origin"}" ] || [ -h "$target" ] || printf '%s\n' "$link" ;; # it was moved
				esac
			done
	done | sort -u
}

# add_source raises follow to -H if a path is a stand-in, and to -L if it has some. The tools then
# also follow the user's own links.
add_source() {
	[ -d "$1" ] || [ -h "$1" ] || return 0
	found=$(stand_ins "$1")
	if [ "$found" = "$1" ]; then
		follow=${follow:--H}
	elif [ -n "$found" ] && is_project_with_links "$1"; then
		decline_unless_excluded "$1"
	elif [ -n "$found" ]; then
		follow=-L
	fi
}

# is_project_with_links is true for the whole project if it has other links to directories than those
# found. They may lead to any amount of data.
is_project_with_links() {
	case $(realpath -- "$CVLAB_CODE_ROOT")/ in "$(realpath -- "$1")"/*) ;; *) return 1 ;; esac
	command -p find "$1" -xdev -type l -xtype d ! -name .venv | grep -qvxF -e "$found"
}

# decline_unless_excluded exits unless the options leave out the found links, as in a backup of the
# code, or follow them.
decline_unless_excluded() {
	for link in $found; do
		top=${link#"${1%/}"/}
		case $arguments in
		*--exclude*"${top%%/*}"* | *--exclude-from* | *-ignore* | *--filter* | *--include*) continue ;;
		*--dereference* | *--copy-*links* | *' -L '* | *' -'[ar]'L '* | tar*' -h '*) continue ;;
		esac
		echo "cvlab: $name would copy $link as a link to your data. Name the directories to copy instead of" \
			"the whole project, or exclude ${top%%/*}. To copy the link, call $tool." >&2
		exit 1
	done
}

# add_sources does so for the arguments of cp or rsync, except the destination.
add_sources() {
	destination='' previous='' waiting=''
	for word; do
		case $name:$previous:$word in
		cp:-t:* | cp:-[!-]t:* | cp:-[!-][!-]t:*) destination=$word ;;
		*:--target-directory=*) destination=${word#*=} ;;
		*:--exclude:* | "$name:$previous":-*) ;;
		*) add_source "$waiting" && waiting=$word ;;
		esac
		previous=$word
	done
	[ -z "$destination" ] || add_source "$waiting"
}

run_cp() {
	add_sources "$@"
	[ -n "$follow" ] || run "$tool" "$@"
	for word; do # the option must come after -a
		shift
		[ "$word" != -- ] || { set -- "$@" ${follow:+"$follow"} && follow=''; }
		set -- "$@" "$word"
	done
	run "$tool" "$@" ${follow:+"$follow"}
}

run_rsync() {
	[ "${1-}" != --server ] || run "$tool" "$@"
	add_sources "$@"
	run "$tool" ${follow:+--copy-unsafe-links} "$@"
}

run_tar() {
	base=. previous=''
	for word; do
		word=${word%/}
		case $previous:$word in
		-C:/* | --directory:/* | *:--directory=/*) base=${word#--directory=} ;;
		-C:* | --directory:* | *:--directory=*) base=$base/${word#--directory=} ;;
		--exclude:* | *:-* | *:) ;;
		*:/*) add_source "$word" ;;
		*) add_source "$base/$word" ;;
		esac
		previous=$word
	done
	# Without this, unpacking would replace a stand-in and so hide the user's other files.
	found=$(stand_ins "$base/")
	run env "TAR_OPTIONS=${found:+--keep-directory-symlink }${follow:+--dereference }${TAR_OPTIONS-}" "$tool" "$@"
}

# find_behind searches a stand-in as a starting point that lies at some depth of another search.
find_behind() {
	link=$1 depth=$2 previous=''
	shift 2
	for word; do
		shift
		case $previous:$word in
		-mindepth:*) set -- "$@" $((word > depth ? word - depth : 0)) ;;
		-maxdepth:*) [ "$word" -ge "$depth" ] && set -- "$@" $((word - depth)) || return 0 ;;
		*:-delete) set -- "$@" '(' -xtype l -type d -empty -exec rm -- '{}' ';' -o -delete ')' ;;
		*) set -- "$@" "$word" ;;
		esac
		previous=$word
	done
	(run "$tool" -H "$link" "$@")
}

# find_apart searches each stand-in on its own, and then the rest of each starting point.
find_apart() {
	status=0
	for start in $starts; do
		others=''
		found=$(stand_ins "$start")
		for link in $found; do
			find_behind "$link" "$(printf %s "${link#"${start%/}"}" | tr -cd / | wc -c)" "$@" || status=$?
			[ ! -h "$link" ] || others="$others!$newline-samefile$newline$link$newline"
		done
		# shellcheck disable=SC2086 # one word in each line
		[ "$found" = "$start" ] || (run "$tool" "$start" -nowarn $others '(' "$@" ')') || status=$?
	done
	exit "$status"
}

# find_through is one search with -L. A test before the expression keeps it out of all other links.
find_through() {
	others=''
	for link in $links; do
		case $link in *[*?[\\]*) is=-samefile ;; *) is=-path ;; esac # -path takes a pattern
		[ ! -d "$link" ] || others="$others!$newline$is$newline$link$newline"
	done
	# shellcheck disable=SC2086 # one word in each line
	run "$tool" -L $starts -nowarn '(' -xtype l $others -prune ')' , -true "$@"
}

run_find() {
	# Dash drops the functions that Bash has exported, and -exec may call them.
	cvlab_functions=$({ sed -zn "/^BASH_FUNC_/{s/'/'\\\\''/g;s/.*/'&' /p}" /proc/$$/environ | tr -d '\0'; } 2>/dev/null)
	case ${1--print} in
	-[HLPDO]* | --*) run "$tool" "$@" ;;
	-* | '(' | '!') set -- . "$@" ;;
	esac
	starts='' links='' count=0
	for start; do
		case $start in
		-* | '(' | '!') break ;;
		'' | *"$newline"*) run "$tool" "$@" ;;
		esac
		starts=$starts$start$newline count=$((count + 1))
		found=$(stand_ins "$start")
		links=$links${found:+$found$newline}
	done
	[ -n "$links" ] || run "$tool" "$@"
	shift "$count"
	words=" $(printf '%s ' "$@")"
	case $words in *' -delete '*) find_apart "$@" ;; esac
	# shellcheck disable=SC2086 # one word in each line
	{
		[ "$links" != "$starts" ] || run "$tool" -H $starts "$@"
		case $words in
		*' -type l '* | *' -xtype '* | *' -lname '*) ;; # -L hides links from these
		*' -depth '* | *' -mindepth '[2-9]*)            # these take -L past its test, into the user's own links
			"$tool" -L $starts -xtype l -type d | grep -qvxF -e "$links" || find_through "$@"
			;;
		*) find_through "$@" ;;
		esac
		case $words in *' -prune '*) run "$tool" -H $starts "$@" ;; esac # it may cut off a stand-in
	}
	find_apart "$@"
}

follow=''
"run_$name" "$@"
