package integration

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func notifyCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "notify COMMAND",
		Short: "Configure notifications about runs, idle GPUs and machines",
		Example: `  cvlab notify add https://hooks.slack.com/services/T…/B…/…
  cvlab notify add ana@uni.example --on failed
  cvlab notify test ID`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	c.AddCommand(notifyAddCommand(env), notifyListCommand(env), notifyRemoveCommand(env), notifyTestCommand(env), notifyDeliveryCommand(env))
	return c
}

func notifyAddCommand(env *cli.Env) *cobra.Command {
	var q api.SubscriptionRequest
	var on []string
	c := &cobra.Command{
		Use:   "add ADDRESS",
		Short: "Send notifications to a chat on your phone, email or a webhook",
		Args:  cli.ExactArgs(1, "address, such as ana@uni.example or https://hooks.slack.com/…"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			q.URL = args[0]
			for _, e := range on {
				q.On = append(q.On, fsm.Event(e))
			}
			if q.Language == "" {
				q.Language = os.Getenv("LANG")
			}
			s, err := c.Subscribe(ctx, q)
			if err != nil {
				return err
			}
			if env.JSON {
				return env.PrintJSON(s)
			}
			fmt.Fprintln(env.Stdout, s.ID)
			display.PrintWarnings(env.IO, s.Warnings)
			if len(s.Warnings) == 0 {
				env.Hint("Send a test notification: cvlab notify test %s", s.ID)
			}
			return nil
		}),
	}
	c.Flags().StringVar(&q.Project, "project", "", "notify about all runs of this project instead of your own runs")
	c.Flags().StringSliceVar(&on, "on", nil, "events: ended, failed, idle, stalled, lost, storage (default: all); add each to be notified of every run in a sweep")
	c.Flags().StringVar(&q.Language, "language", "", "language: en or ko (default: the terminal's language)")
	return c
}

func notifyListCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List notification subscriptions and delivery errors",
		Args:  cli.NoArgs,
		RunE: env.Connected(func(ctx context.Context, c *client.Client, _ []string) error {
			list, err := c.Notifications(ctx)
			if err != nil {
				return err
			}
			if env.JSON {
				return env.PrintJSON(list)
			}
			t := term.NewTable(env.Stdout, "ID", "USER", "RUNS", "EVENTS", "ADDRESS", "ERROR")
			t.Optional("USER", "EVENTS")
			for _, s := range list.Subscriptions {
				runs := "own"
				events := "all"
				if s.Project != "" {
					runs = "project " + s.Project
				}
				if len(s.On) > 0 {
					words := make([]string, len(s.On))
					for i, e := range s.On {
						words[i] = string(e)
					}
					events = strings.Join(words, ", ")
				}
				if len(s.Warnings) > 0 {
					s.Problem = s.Warnings[0].Message
				}
				t.Row(s.ID, s.User, runs, events, s.URL, s.Problem)
			}
			return t.Flush()
		}),
	}
}

func notifyRemoveCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "rm ID",
		Short: "Remove a notification subscription",
		Args:  cli.ExactArgs(1, "subscription ID\nList subscriptions with: cvlab notify list"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			if err := c.Unsubscribe(ctx, args[0]); err != nil {
				return err
			}
			return env.Done(map[string]any{"id": args[0], "removed": true}, "Subscription removed")
		}),
	}
}

func notifyTestCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "test ID|ADDRESS",
		Short: "Send a test notification",
		Args:  cli.ExactArgs(1, "subscription ID or address"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			q := api.NotificationTest{ID: args[0]}
			if strings.ContainsAny(args[0], ":@") {
				q = api.NotificationTest{URL: args[0]}
			}
			if err := c.TestNotification(ctx, q); err != nil {
				return err
			}
			return env.Done(map[string]any{"sent": true}, "Test notification sent")
		}),
	}
}

func notifyDeliveryCommand(env *cli.Env) *cobra.Command {
	var server, from, address string
	c := &cobra.Command{
		Use:   "delivery",
		Short: "Set the mail server and the URL used in links (administrators only)",
		Args:  cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var q api.DeliveryPatch
			for _, f := range []struct {
				name string
				from *string
				to   **string
			}{{"mail-server", &server, &q.MailServer}, {"mail-from", &from, &q.MailFrom}, {"address", &address, &q.Address}} {
				if cmd.Flags().Changed(f.name) {
					*f.to = f.from
				}
			}
			if q == (api.DeliveryPatch{}) {
				return cli.UsageError(cmd, "Missing --mail-server, --mail-from or --address")
			}
			c, err := env.Connect()
			if err != nil {
				return err
			}
			if err := c.PatchDelivery(cmd.Context(), q); err != nil {
				return err
			}
			return env.Done(map[string]any{"changed": true}, "Delivery settings updated")
		},
	}
	c.Flags().StringVar(&server, "mail-server", "", "mail server as smtp://USER:PASSWORD@HOST:587 or smtps://…; the password cannot be read back")
	c.Flags().StringVar(&from, "mail-from", "", "sender address, such as cvlab@uni.example")
	c.Flags().StringVar(&address, "address", "", "URL of the web UI for links, such as https://lab.uni.example:8000")
	return c
}
