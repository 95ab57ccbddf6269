package root

import "github.com/deveronica/cvlab/cmd/cvlab/internal/help"

var submissionFlags = []help.FlagGroup{
	{Title: "General", Flags: "name project follow dry-run like yes key"},
	{Title: "Resource", Flags: "gpus gpu-memory cpus memory nodes launcher device where time-limit idle-limit"},
	{Title: "Code and environment", Flags: "current code no-code with environment no-snapshot image env sbatch interactive"},
	{Title: "Data", Flags: "dataset local-data file"},
	{Title: "Config and sweep", Flags: "set search hydra-sweep max-parallel fill"},
	{Title: "Scheduling", Flags: "priority hold after after-any after-failure preemptible resumable"},
	{Title: "Failure and notification", Flags: "retries resume on-stall on-contact-loss lease notify notify-on"},
}

var nodeFlags = []help.FlagGroup{
	{Title: "Service", Flags: "account user move-to now print"},
	{Title: "Cluster", Flags: "join token token-file as-new yes name cluster-name label accounts server-only no-exec client-only no-ui"},
	{Title: "Network", Flags: "http mesh gossip advertise allow-host tls-cert tls-key plain-http"},
	{Title: "Experiment", Flags: "exclude-gpu cpu-slots run-memory environment kit-dir kit-command stall-after"},
	{Title: "Storage", Flags: "archive-size mirror-copies mirror-rate cache-size transfer-rate any-filesystem"},
	{Title: "Debugging", Flags: "verbose sim-gpus sim-file"},
}

// flagGroups holds the headings of the top-level commands that have many flags.
var flagGroups = map[string][]help.FlagGroup{
	"run": submissionFlags, "rerun": submissionFlags, "shell": submissionFlags,
	"up": nodeFlags, "join": nodeFlags, "install": nodeFlags,
	"ssh-config": {
		{Title: "SSH configuration", Flags: "host ssh-file print remove"},
		{Title: "Resource", Flags: "gpus gpu-memory cpus memory device where time-limit idle-limit project priority"},
		{Title: "Environment and data", Flags: "environment image env dataset local-data"},
	},
	"retry": {
		{Title: "Selection", Flags: "project status sweep"},
		{Title: "Code and data", Flags: "current dataset resume on-resume"},
		{Title: "Resource", Flags: "gpus gpu-memory cpus memory nodes device where time-limit"},
	},
	"queue": {
		{Title: "Filter", Flags: "all mine status project user sweep text since until"},
		{Title: "Output", Flags: "watch unfold sort limit cursor"},
	},
	"table": {
		{Title: "Selection", Flags: "project sweep runs search include"},
		{Title: "Value", Flags: "by metric at rank goal sort"},
		{Title: "Output", Flags: "digits percent format language output"},
	},
}
