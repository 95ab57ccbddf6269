package root

import "github.com/deveronica/cvlab/cmd/cvlab/internal/help"

var submissionFlags = []help.FlagGroup{
	{Title: "General", Flags: "name project follow dry-run continue like yes key"},
	{Title: "Resource", Flags: "gpus gpu-memory cpus memory machines launcher device where time-limit idle-limit"},
	{Title: "Code and environment", Flags: "current code no-code with python no-snapshot image env sbatch interactive tty"},
	{Title: "Data", Flags: "dataset local-data file"},
	{Title: "Config and sweep", Flags: "set search hydra-sweep max-parallel fill"},
	{Title: "Scheduling", Flags: "priority hold after after-any after-failure preemptible resumable"},
	{Title: "Failure and notification", Flags: "retries resume on-resume copy-within on-stall on-contact-loss lease notify notify-on"},
}

var nodeFlags = []help.FlagGroup{
	{Title: "Service", Flags: "account user move-to now print"},
	{Title: "Cluster", Flags: "join token token-file as-new yes name cluster-name label accounts server-only no-exec client-only no-ui"},
	{Title: "Network", Flags: "http mesh gossip advertise allow-host tls-cert tls-key plain-http"},
	{Title: "Run", Flags: "exclude-gpu cpu-slots run-memory environment kit-dir kit-command stall-after"},
	{Title: "Storage", Flags: "data archive-size mirror-copies mirror-rate cache-size transfer-rate any-filesystem"},
	{Title: "Debugging", Flags: "verbose sim-gpus sim-file"},
}

// flagGroups holds the headings of the top-level commands that have many flags.
var flagGroups = map[string][]help.FlagGroup{
	"run": submissionFlags, "rerun": submissionFlags, "shell": submissionFlags,
	"up": nodeFlags, "join": nodeFlags, "install": nodeFlags,
	"ssh-config": {
		{Title: "SSH configuration", Flags: "host ssh-file print remove"},
		{Title: "Resource", Flags: "gpus gpu-memory cpus memory device where time-limit idle-limit project priority"},
		{Title: "Environment and data", Flags: "python image env dataset local-data"},
	},
	"retry": {
		{Title: "Selection", Flags: "mine user project sweep status text yes"},
		{Title: "Code and data", Flags: "current dataset resume on-resume"},
		{Title: "Resource", Flags: "gpus gpu-memory cpus memory machines device where time-limit"},
	},
	"files": {
		{Title: "Selection", Flags: "mine user project sweep status text attempt rank all"},
		{Title: "Media", Flags: "dir step sample table"},
	},
	"queue": {
		{Title: "Filter", Flags: "all mine status project user sweep text since until"},
		{Title: "Output", Flags: "watch unfold sort limit cursor"},
	},
	"table": {
		{Title: "Selection", Flags: "project sweep runs mine user status text include"},
		{Title: "Value", Flags: "by metric at rank goal sort"},
		{Title: "Output", Flags: "digits percent format language output"},
	},
}

// everydayFlags holds what -h shows of the top-level commands that have more than a dozen flags.
var everydayFlags = map[string]string{
	"run":        "name project follow dry-run gpus gpu-memory time-limit set python env dataset file",
	"rerun":      "current continue set name project follow dry-run gpus gpu-memory time-limit python env",
	"shell":      "like name project gpus gpu-memory device time-limit idle-limit python env dataset",
	"retry":      "mine project status sweep current gpus gpu-memory memory device time-limit",
	"ssh-config": "host print remove gpus gpu-memory time-limit idle-limit project python dataset",
	"files":      "mine project sweep text attempt all dir step sample table",
	"queue":      "all mine status project user sweep text since watch unfold sort limit",
	"table":      "project sweep runs by metric sort digits percent format output",
	"install":    "join token-file user account print name cluster-name data http exclude-gpu kit-dir",
	"up":         "name cluster-name data http advertise label server-only exclude-gpu kit-dir",
	"join":       "token token-file name data http advertise label server-only exclude-gpu kit-dir",
}
