package integration

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func notifyCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "notify",
		Short: "Be told when runs end, GPUs are idle, or machines are lost",
		Example: `  cvlab notify add https://hooks.slack.com/services/T…/B…/…
  cvlab notify add ana@uni.example --on failed
  cvlab notify test ID`,
		Args: cli.ExactArgs(0, "add, list, rm, test or delivery"),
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
		Short: "Send notifications to a chat, a mailbox or a web address",
		Args:  cli.ExactArgs(1, "one address, such as ana@uni.example or https://hooks.slack.com/…"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := env.Connect()
			if err != nil {
				return err
			}
			q.URL = args[0]
			for _, e := range on {
				q.On = append(q.On, fsm.Event(e))
			}
			if q.Language == "" {
				q.Language = os.Getenv("LANG")
			}
			s, err := c.Subscribe(cmd.Context(), q)
			if err != nil {
				return err
			}
			if env.JSON {
				return env.PrintJSON(s)
			}
			fmt.Fprintln(env.Stdout, s.ID)
			env.Hint("see whether it arrives: cvlab notify test %s", s.ID)
			return nil
		},
	}
	c.Flags().StringVar(&q.Project, "project", "", "tell of everybody's runs of this project, instead of your own runs")
	c.Flags().StringSliceVar(&on, "on", nil, "events: ended, failed, idle, lost (default: all), and each for every run of a sweep")
	c.Flags().StringVar(&q.Language, "language", "", "en or ko (default: that of the terminal)")
	return c
}

func notifyListCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "Show where notifications go, and whether they arrive",
		Args:  cli.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := env.Connect()
			if err != nil {
				return err
			}
			list, err := c.Notifications(cmd.Context())
			if err != nil {
				return err
			}
			if env.JSON {
				return env.PrintJSON(list)
			}
			t := term.NewTable(env.Stdout, "ID", "USER", "RUNS", "EVENTS", "ADDRESS", "PROBLEM")
			for _, s := range list.Subscriptions {
				runs, events := "own", "all"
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
				t.Row(s.ID, s.User, runs, events, s.URL, s.Problem)
			}
			return t.Flush()
		},
	}
}

func notifyRemoveCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "rm ID",
		Aliases: []string{"remove"},
		Short:   "Send no more notifications to an address",
		Args:    cli.ExactArgs(1, "the ID of one address; cvlab notify list shows them"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := env.Connect()
			if err != nil {
				return err
			}
			if err := c.Unsubscribe(cmd.Context(), args[0]); err != nil {
				return err
			}
			return env.Done(map[string]any{"id": args[0], "removed": true}, "removed")
		},
	}
}

func notifyTestCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "test ID|ADDRESS",
		Short: "Send a notification now, to see whether it arrives",
		Args:  cli.ExactArgs(1, "the ID of one address, or an address"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := env.Connect()
			if err != nil {
				return err
			}
			q := api.NotificationTest{ID: args[0]}
			if strings.ContainsAny(args[0], ":@") {
				q = api.NotificationTest{URL: args[0]}
			}
			if err := c.TestNotification(cmd.Context(), q); err != nil {
				return err
			}
			return env.Done(map[string]any{"sent": true}, "sent")
		},
	}
}

func notifyDeliveryCommand(env *cli.Env) *cobra.Command {
	var server, from, address string
	c := &cobra.Command{
		Use:   "delivery",
		Short: "Set the mail server and the address in links, as an administrator",
		Args:  cli.ExactArgs(0, "only flags"),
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
				return cli.ArgError(cmd, "--mail-server, --mail-from or --address")
			}
			c, err := env.Connect()
			if err != nil {
				return err
			}
			if err := c.PatchDelivery(cmd.Context(), q); err != nil {
				return err
			}
			return env.Done(map[string]any{"changed": true}, "changed")
		},
	}
	c.Flags().StringVar(&server, "mail-server", "", "smtp://USER:PASSWORD@HOST:587, or smtps://…; only administrators set it, and nobody can read the password")
	c.Flags().StringVar(&from, "mail-from", "", "the sender of e-mail, such as cvlab@uni.example")
	c.Flags().StringVar(&address, "address", "", "where people open the pages, such as https://lab.uni.example:8000")
	return c
}
