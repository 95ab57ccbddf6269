package capacity

import (
	"cmp"
	"context"
	"encoding/csv"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func usageCommand(env *cli.Env) *cobra.Command {
	var month, since, by string
	var asCSV, daily bool
	c := &cobra.Command{
		Use:   "usage",
		Short: "Report GPU hours, idle time and wait times by user or project",
		Long: `Report this month's usage by user or project. Two GPUs for one hour count as two GPU hours, and
running attempts count up to now. Months start at midnight UTC. DISK is the current size of the
files of attempts that started in that month, and of the code, environment snapshots and dataset
copies added then. FAILED counts attempts, so a run that was retried can count more than once.
OUTSIDE estimates the part of the GPU hours that processes outside the queue used.`,
		Example: `  cvlab gpu usage                         # this month, by user
  cvlab gpu usage --month 2026-11 --by project
  cvlab gpu usage --since 30d --daily     # one row per day and user
  cvlab gpu usage --since 2026-01 --csv   # one row per user, project and month`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			q := url.Values{}
			switch by {
			case "person", "user":
				q.Set("by", "user")
			case "project":
				q.Set("by", "project")
			default:
				return exitcode.Usagef("Invalid --by: expected user, person or project")
			}
			if (asCSV || env.JSON) && !cmd.Flags().Changed("by") {
				q.Del("by")
			}
			if daily {
				q.Set("daily", "true")
			}
			switch {
			case month != "" && since != "":
				return exitcode.Usagef("--month and --since cannot be combined")
			case since != "":
				q.Set("since", since)
			default:
				q.Set("month", cmp.Or(month, time.Now().UTC().Format("2006-01")))
			}
			return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.UsageAnswer, error) {
				return client.Get[api.UsageAnswer](ctx, c, "/api/usage", q)
			}, func(ios *term.IO, answer api.UsageAnswer) error {
				if asCSV {
					return usageCSV(ios, answer, daily)
				}
				return printUsage(ios, answer, q.Get("by"), daily)
			})(cmd, args)
		},
	}
	c.Flags().StringVar(&month, "month", "", "month to report, such as 2026-12 (default: the current month)")
	c.Flags().StringVar(&since, "since", "", "report all usage since a month, a date such as 2026-12-24, or a duration such as 30d")
	c.Flags().StringVar(&by, "by", "person", "group by user (or person) or by project")
	c.Flags().BoolVar(&daily, "daily", false, "print a row for each day instead of each month")
	c.Flags().BoolVar(&asCSV, "csv", false, "print CSV with one row per user and project")
	return c
}

func printUsage(ios *term.IO, answer api.UsageAnswer, by string, daily bool) error {
	if len(answer.Rows) == 0 {
		fmt.Fprintf(ios.Stdout, "No usage from %s to %s\n", cmp.Or(answer.From, "the start"), answer.Until)
		return nil
	}
	columns := []string{strings.ToUpper(periodName(daily)), strings.ToUpper(by), "RUNS", "FAILED", "GPU HOURS", "IDLE", "AVG WAIT", "DISK"}
	if answer.Total.OutsideGPUSeconds > 0 {
		columns = append(columns, "OUTSIDE")
	}
	t := term.NewTable(ios.Stdout, columns...)
	t.Optional("AVG WAIT", "DISK", "IDLE")
	for _, r := range answer.Rows {
		t.Row(append([]string{cmp.Or(r.Day, r.Month), cmp.Or(r.User, r.Project, "(no project)")}, usageCells(r.UsageSum)...)[:len(columns)]...)
	}
	if len(answer.Rows) > 1 {
		t.Row(append([]string{"", "all"}, usageCells(answer.Total)...)[:len(columns)]...)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	ios.Hint("Export as CSV: cvlab gpu usage --csv")
	return nil
}

func periodName(daily bool) string {
	if daily {
		return "day"
	}
	return "month"
}

func usageCells(u api.UsageSum) []string {
	waited := "-"
	if u.Starts > 0 {
		waited = term.Duration(time.Duration(float64(u.WaitedSeconds) / float64(u.Starts) * float64(time.Second)))
	}
	return []string{
		strconv.Itoa(u.Runs), strconv.Itoa(failures(u)), display.Hours(u.GPUSeconds), idleHours(u), waited, term.Size(u.DiskBytes),
		display.Hours(u.OutsideGPUSeconds),
	}
}

// failures counts the attempts that failed through their own fault.
func failures(u api.UsageSum) (n int) {
	for class, times := range u.Ended {
		if class != fsm.ClassCompleted && class != fsm.ClassCancelled && !class.Infrastructure() {
			n += times
		}
	}
	return n
}

// idleHours formats the hours during which GPUs were allocated but idle. They are unknown if the
// driver does not report utilization.
func idleHours(u api.UsageSum) string {
	switch {
	case u.GPUSeconds == 0:
		return "-"
	case u.IdleGPUSeconds == nil:
		return "unknown"
	}
	return display.Hours(*u.IdleGPUSeconds)
}

// usageCSV prints the response as CSV, with durations in seconds.
func usageCSV(ios *term.IO, answer api.UsageAnswer, daily bool) error {
	rows := [][]string{{periodName(daily), "user", "project", "runs", "starts", "failed", "waited_seconds", "gpu_seconds", "measured_gpu_seconds", "idle_gpu_seconds", "disk_bytes"}}
	for _, r := range answer.Rows {
		idle := ""
		if r.IdleGPUSeconds != nil {
			idle = plainNumber(*r.IdleGPUSeconds)
		}
		rows = append(rows, []string{cmp.Or(r.Day, r.Month), api.SpreadsheetText(r.User), api.SpreadsheetText(r.Project), strconv.Itoa(r.Runs), strconv.Itoa(r.Starts), strconv.Itoa(failures(r.UsageSum)),
			plainNumber(r.WaitedSeconds), plainNumber(r.GPUSeconds), plainNumber(r.MeasuredGPUSeconds), idle, strconv.FormatUint(r.DiskBytes, 10)})
	}
	return csv.NewWriter(ios.Stdout).WriteAll(rows)
}

func plainNumber(n api.Number) string { return strconv.FormatFloat(float64(n), 'f', -1, 64) }
