package lab

import (
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/fsm"
)

// Validate adds a check that is made before anything is started.
func Validate(c *cobra.Command, check func() error) {
	inner := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if inner != nil {
			if err := inner(c, args); err != nil {
				return err
			}
		}
		return check()
	}
}

// RequirePositive refuses a flag that is not at least 1 before anything is started.
func RequirePositive(c *cobra.Command, name string, v *int) {
	Validate(c, func() error {
		if *v < 1 {
			return Usagef("--%s %d: must be at least 1", name, *v)
		}
		return nil
	})
}

// RequireDuration refuses a flag whose duration is not positive.
func RequireDuration(c *cobra.Command, name string, v *time.Duration) {
	Validate(c, func() error {
		if *v <= 0 {
			return Usagef("--%s %v: must be positive", name, *v)
		}
		return nil
	})
}

// RequireOneOf refuses a flag that is none of the words.
func RequireOneOf(c *cobra.Command, name string, v *string, words ...string) {
	Validate(c, func() error {
		if !slices.Contains(words, *v) {
			return Usagef("--%s %s: must be one of %s", name, *v, strings.Join(words, ", "))
		}
		return nil
	})
}

// RequireSweepSize refuses a flag that is no size of a sweep.
func RequireSweepSize(c *cobra.Command, name string, v *int) {
	Validate(c, func() error { return within(name, *v, 1, fsm.MaxBatch) })
}

// RequireRange refuses a list with a number outside a range.
func RequireRange(c *cobra.Command, name string, list *[]int, least, most int) {
	Validate(c, func() error {
		for _, n := range *list {
			if err := within(name, n, least, most); err != nil {
				return err
			}
		}
		return nil
	})
}

func within(name string, n, least, most int) error {
	if n < least || n > most {
		return Usagef("--%s %d: must be between %d and %d", name, n, least, most)
	}
	return nil
}
