#!/bin/bash
# Disables one safety rule of the archive after the other, and expects the random histories to fail.
# Usage: mutants.sh [HISTORIES [PATTERN]]
#
# The search for a failure begins at the seed that last found one. After a change to the histories
# it takes longer, until you enter the seeds that it prints. Those of the budget and of failures need root.
set -euo pipefail
cd "$(dirname "$0")/.."
histories=${1:-2000} pattern=${2:-.} survived=0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mutant() { # NAME SEED FILE TEXT REPLACEMENT [TEST]
	[[ $1 =~ $pattern ]] || return 0
	local source
	source=$(<"$3")
	[[ $source == *"$4"* ]] || { echo "$1: $3 no longer has: $4" >&2 && exit 2; }
	printf '%s\n' "${source/"$4"/"$5"}" >"$work/mutant.go"
	printf '{"Replace": {"%s": "%s"}}' "$(realpath -s "$3")" "$work/mutant.go" >"$work/overlay.json"
	go test -c -tags full -vet=off -ldflags=-w -overlay "$work/overlay.json" -o "$work/test" ./model
	# A mutant that only crashes or hangs proves nothing about the checks.
	"$work/test" -test.run "${6:-TestHistories}" -test.failfast -test.timeout 20m -seed "$2" -histories "$histories" >"$work/log" || true
	printf '%s: ' "$1"
	grep -a -m1 -o 'violate .*' "$work/log" || { [[ ${6:-} ]] && grep -a -m1 -o 'VIOLATION .*' "$work/log"; } || { echo "NOT DETECTED" && survived=1; }
}

mutant "verifier exists" 10 plan/plan.go 'case sacrifice && hold&Live != 0:' 'case sacrifice: return Drop{it.Content, removable, nil}; case false:'
mutant "verifier verifies" 25 catalog/verify.go 'verified[i] = h.Verify(' 'verified[i] = h.claimed[content] || h.Verify('
mutant "lock" 38 catalog/locks.go 'n < 0 || (n > 0 && delta < 0)' 'n != n'
mutant "only content counts" 2 catalog/holdings.go 'var spare *snapshot.Snapshot' 'var spare *snapshot.Snapshot; if h.final[content] { holds[i] |= plan.Packed }'
mutant "repair" 11 replicate/repair.go 'if s.waits(r, experiment) ||' 'if true ||'
mutant "tiers" 13 plan/want.go 'case s.Important:' 'case true: return Essential + Bulk - grade; case s.Important:'
mutant "extra copies" 55 plan/plan.go 'copies >= redundant &&' 'false &&'
mutant "handover" 14 plan/want.go 'return next.Checked() && len(next.Skipped) == 0' 'return next != nil'
mutant "inherited" 470 capture/final.go '&& inputs.Inherited(e.Path, e.Content.Size, e.Modified)' ''
mutant "final entries" 17 snapshot/snapshot.go 'retained = append(retained, was)' '_ = was'
mutant "no step back" 23 catalog/catalog.go 'if slot != slotFinal && !plan.Usable' 'if false && !plan.Usable'
mutant "same snapshots" 12 catalog/verify.go 'id.Label).Rev < id.Rev' 'id.Label).Rev < 0'
mutant "running job" 93 catalog/verify.go 'in &^= plan.Live' '_ = in'
mutant "change time" 51 rundir/stamp.go 's.mtime.Nano(), s.ctime.Nano()} {' 's.mtime.Nano(), 0} {'
mutant "open file" 59 capture/evidence.go 'return runs.CauseOpen' 'return ""'
mutant "truncated file" 28 capture/evidence.go 'return runs.CauseTruncated' 'return ""'
mutant "burst" 23 capture/evidence.go 'v.Evidence.Cause == "" && killed' 'false && killed'
mutant "bound" 1322 capture/budget.go '>= bound-margin' '>= 2*bound+margin'
mutant "salvage" 68 capture/watch.go 'w.salvage(ctx)' 'nil'
mutant "ownership" 7 catalog/origin.go 'return marked' 'return marked && false'
mutant "names" 5 read/copy.go 'l.Absent = append(l.Absent, all[name])' '_ = name'
mutant "budget" 89 catalog/space.go 'b.Room(diskbudget.Copy) +' 'b.Room(diskbudget.Upload) +'
mutant "budget offer" 89 catalog/space.go 'sp.Budget.Offer(diskbudget.Copy, max(' 'sp.Budget.Offer(diskbudget.Copy, min('
mutant "leaving" 10 replicate/handover.go 's.Leaving.Store(leaving)' ''
mutant "leaving: only here" 20 plan/groups.go 'add(holders, it.Size, 1)' 'add(nil, it.Size, 1)'
mutant "leaving: unlisted files" 239 plan/groups.go 'add([]string{owner.ID}, 0, 0)' ''
mutant "leaving: second copies" 33 plan/plan.go 'if in.SecondCopies {' 'if false {'
mutant "import" 7 ../redundancy.go 'return a.catalog.Own(run)' 'return nil'
mutant "order: fewest copies" 20 replicate/repair.go 'cmp.Compare(copies[a], copies[b]),' ''
mutant "order: important runs" 20 replicate/repair.go 'cmp.Compare(tiers[b], tiers[a]),' ''
mutant "damage: read" 13 catalog/original.go 'r.Content = content' '_ = content'
mutant "damage: verifier" 155 catalog/verify.go 'f.Fresh && !suspect' '!suspect'
mutant "damage: scrub of originals" 252 catalog/scrub.go '_ = h.catalog.rehash(ctx, f)' ''
mutant "damage: scrub of packs" 132 catalog/verify.go 'time.Since(scrubbed) >= scrubEvery' 'time.Since(scrubbed) < 0'
mutant "damage: repair" 252 restore/repair.go 'if !d.Repairable {' 'if true {'
mutant "rule: needed" 8 ../../runs/retention.go 'len(later) < 2 ||' 'len(later) < 1 ||'
mutant "rule: retired" 8 ../../runs/retention.go '|| Needed(v, token)' ''
mutant "rule: only pauses" 17 ../../runs/retention.go 'a == nil || a.Class != fsm.ClassPaused' 'a == nil'
mutant "rule: started over" 38 ../../runs/retention.go 'return !next.IgnoredSave()' 'return true'
mutant "rule: fallback" 10 ../../runs/retention.go 'len(later) >= 2' 'len(later) >= 1'
mutant "failure: seal" 1 store/sync.go 'return errors.Join(err, s.rewindLocked(p))
	}
	s.last' 'return errors.Join(err, p.file.Close())
	}
	s.last' TestEachWriteFails
mutant "failure: sync" 1 store/pack.go 'return p.failed
' 'err := p.failed; p.failed = nil; return err
' TestEachWriteFails
mutant "failure: other machine" 1 peer/failures.go 'if fl.Avoids(node) {' 'if false {' TestAFailingMachine
mutant "failure: return" 1 peer/failures.go '.At) < avoidFor' '.At) < rememberFor' TestAFailingMachine
exit "$survived"
