#!/bin/bash
# Disables one safety rule of the archive after the other, and expects the random histories to fail.
# Usage: mutants.sh [HISTORIES [PATTERN]]
set -euo pipefail
cd "$(dirname "$0")/.."
histories=${1:-2000} pattern=${2:-.} survived=0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mutant() { # NAME FILE TEXT REPLACEMENT
	[[ $1 =~ $pattern ]] || return 0
	local source
	source=$(<"$2")
	[[ $source == *"$3"* ]] || { echo "$1: $2 no longer has: $3" >&2 && exit 2; }
	printf '%s\n' "${source/"$3"/"$4"}" >"$work/mutant.go"
	printf '{"Replace": {"%s": "%s"}}' "$PWD/$2" "$work/mutant.go" >"$work/overlay.json"
	go test -c -vet=off -overlay "$work/overlay.json" -o "$work/test" ./model
	# A mutant that only crashes or hangs proves nothing about the checks.
	"$work/test" -test.failfast -test.timeout 20m -histories "$histories" >"$work/log" || true
	printf '%s: ' "$1"
	grep -a -m1 -o 'violate .*' "$work/log" || { echo "NOT DETECTED" && survived=1; }
}

mutant "verifier exists" plan/plan.go 'case sacrifice && hold&Live != 0:' 'case sacrifice: return Drop{it.Content, removable, nil}; case false:'
mutant "verifier verifies" catalog/verify.go 'verified[i] = h.Verify(' 'verified[i] = h.claimed[content] || h.Verify('
mutant "lock" catalog/locks.go 'n < 0 || n > 0 && delta < 0' 'n != n'
mutant "only content counts" catalog/holdings.go 'var spare *snapshot.Snapshot' 'var spare *snapshot.Snapshot; if h.final[content] { holds[i] |= plan.Packed }'
mutant "repair" replicate/repair.go '!s.hasWork(experiment) ||' 'true ||'
mutant "tiers" plan/want.go 'case s.Important:' 'case true: return Essential + Bulk - grade; case s.Important:'
mutant "extra copies" plan/plan.go 'copies >= redundant &&' 'false &&'
mutant "handover" plan/want.go 'return next.Checked() && len(next.Skipped) == 0' 'return next != nil'
mutant "inherited" capture/final.go '&& inputs.Inherited(e.Path, e.Content.Size, e.Modified)' ''
mutant "final entries" snapshot/snapshot.go 'retained = append(retained, was)' '_ = was'
mutant "no step back" catalog/catalog.go 'if slot != slotFinal && !plan.Usable' 'if false && !plan.Usable'
mutant "same snapshots" catalog/verify.go 'id.Label).Rev < id.Rev' 'id.Label).Rev < 0'
mutant "running job" catalog/verify.go 'in &^= plan.Live' '_ = in'
mutant "change time" rundir/stamp.go 's.mtime.Nano(), s.ctime.Nano()} {' 's.mtime.Nano(), 0} {'
mutant "open file" capture/evidence.go 'return runs.CauseOpen' 'return ""'
mutant "truncated file" capture/evidence.go 'return runs.CauseTruncated' 'return ""'
mutant "burst" capture/evidence.go 'v.Evidence.Cause == "" && killed' 'false && killed'
mutant "ownership" catalog/origin.go 'return marked' 'return marked && false'
mutant "names" read/copy.go 'l.Absent = append(l.Absent, all[name])' '_ = name'
exit "$survived"
