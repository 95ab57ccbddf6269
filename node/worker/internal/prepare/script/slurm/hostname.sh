#!/usr/bin/env bash
# hostname for multi-machine runs. Slurm runs a job script only on the first machine, so scripts use
# its name as the rendezvous address. Here every machine runs the script and must get that address.
case "${SLURM_STEP_ID+step}:$*" in
*:-i | *:-I | *:--ip-address | *:--all-ip-addresses | : | :-s | :-f | :--short | :--fqdn | :--long)
	echo "$SLURMD_NODENAME"
	exit
	;;
esac
while IFS= read -r program; do
	[[ $program -ef $0 ]] || exec "$program" "$@"
done < <(type -ap hostname)
uname -n
