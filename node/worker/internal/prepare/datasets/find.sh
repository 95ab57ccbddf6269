#!/bin/sh
# This is a run's find. It treats the links to the submitter's directories as the directories that she
# has there, since it would otherwise skip their files. cvlab_hooks/links.py does so for Python.

find=$(command -pv find) || exit 127
[ -n "$CVLAB_CODE_ORIGIN" ] || exec "$find" "$@"
root=$(realpath -m -- "$CVLAB_CODE_ROOT" 2>/dev/null) || exec "$find" "$@" # an image may have BusyBox

# stand_ins prints the links at or below a path that lead to their own place in the original tree,
# or to the substitute for the directory of a laptop.
stand_ins() {
	directory=$1 name=.
	[ ! -h "$1" ] || directory=$(dirname -- "$1") name=${1##*/}
	directory=$(realpath -m -- "$directory")
	case $directory/ in "${root%/*}"/*) ;; *) return ;; esac
	place=$(realpath -m --relative-to="$root" -- "$directory")/$name
	printf '%s\n' "$CVLAB_CODE_ORIGIN" | while IFS= read -r origin; do
		original=$(realpath -ms -- "$origin/$place")
		"$find" "$1" -xdev -type l -printf '%p\n%P\n%l\n' 2>/dev/null |
			while IFS= read -r link && IFS= read -r below && IFS= read -r target; do
				case $target in
				"$original${below:+/$below}" | */by-code/*) [ -h "$target" ] || printf '%s\n' "$link" ;;
				esac
			done
	done | sort -u
}

count=0
links=
for start; do
	case $start in -* | '(' | '!') break ;; esac
	count=$((count + 1))
	found=$(stand_ins "$start")
	[ ! -h "$start" ] || [ "$found" = "$start" ] || exec "$find" "$@"
	[ "$found" = "$start" ] || [ -z "$found" ] || links="$links$found
"
done
case $count:${1-} in
0:-[HLPDO]* | 0:--*) exec "$find" "$@" ;;
0:*) exec "$0" . "$@" ;;
esac

# With -L, find cannot test for links, and some options would take it into the user's own.
case " $* " in
*' -type l '* | *' -xtype '* | *' -lname '* | *' -delete '*) links= ;;
*' -depth '* | *' -mindepth '[2-9]*)
	for start; do
		case $start in -* | '(' | '!') break ;; esac
		[ -z "$links" ] || ! "$find" -L "$start" -xtype l -type d | grep -qvxF -e "$links$start" || links=
	done
	;;
esac
[ -n "$links" ] || exec "$find" -H "$@"

# This inserts a test after the starting points, which keeps -L out of all other links.
for word; do
	shift
	set -- "$@" "$word"
	count=$((count - 1))
	[ "$count" = 0 ] || continue
	set -- "$@" -nowarn '(' -xtype l
	while IFS= read -r link; do
		[ ! -d "$link" ] || set -- "$@" ! -samefile "$link"
	done <<-LINKS
		$links
	LINKS
	set -- "$@" -prune ')' , -true
done
exec "$find" -L "$@"
