package assistant

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// submission holds the options that an assistant may submit. Its fields are named as in the API.
type submission struct {
	Like      uint64   `json:"like,omitempty" jsonschema:"ID of an experiment whose config and code to reuse, with the overrides in set"`
	Config    string   `json:"config,omitempty" jsonschema:"a YAML config, as for cvlab run; a list value creates a sweep"`
	Command   []string `json:"command,omitempty" jsonschema:"a program with its arguments, instead of a config"`
	Set       []string `json:"set,omitempty" jsonschema:"config overrides, such as lr=0.01 or lr=[0.1, 0.01]"`
	Project   string   `json:"project,omitempty"`
	Name      string   `json:"name,omitempty"`
	Priority  string   `json:"priority,omitempty" jsonschema:"low, normal, high or urgent"`
	Device    string   `json:"device,omitempty" jsonschema:"any, cpu, or the name of a machine"`
	GPUs      *int     `json:"gpus,omitempty"`
	GPUMemory string   `json:"gpu_memory,omitempty" jsonschema:"free memory that each GPU must have, such as 20GiB"`
	TimeLimit string   `json:"time_limit,omitempty" jsonschema:"maximum run time, such as 12h"`
	Resumable *bool    `json:"resumable,omitempty" jsonschema:"true only if the program continues from its checkpoints, so that it may be paused; false forbids pauses; omit it to let cvlab observe this"`
	After     []uint64 `json:"after,omitempty" jsonschema:"start when these experiments have completed"`
}

// request converts a submission to an API request.
func (t tools) request(ctx context.Context, s submission) (api.AddRequest, error) {
	var r api.AddRequest
	given := 0
	for _, is := range []bool{s.Like != 0, s.Config != "", len(s.Command) > 0} {
		if is {
			given++
		}
	}
	if given != 1 {
		return r, errors.New("specify exactly one of like, config and command")
	}
	like := s.Like
	s.Like = 0
	data, err := json.Marshal(s)
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	if err != nil {
		return r, fmt.Errorf("read the submission: %w", err)
	}
	if like == 0 {
		return r, nil
	}
	d, err := t.client.Get(ctx, like)
	if err != nil {
		return r, err
	}
	r.Code = d.Spec.Code
	r.Config, err = t.client.ConfigCopy(ctx, like)
	return r, err
}

// confirm returns the confirmation that submit requires. It shows that the caller has previewed the
// same submission.
func confirm(nonce string, r api.AddRequest) (string, error) {
	data, err := json.Marshal(r)
	if err != nil {
		return "", fmt.Errorf("read the submission: %w", err)
	}
	sum := sha256.Sum256(append([]byte(nonce+"\n"), data...))
	return nonce + "-" + hex.EncodeToString(sum[:8]), nil
}

func (t tools) preview(ctx context.Context, in submission) (string, error) {
	r, err := t.request(ctx, in)
	if err != nil {
		return "", err
	}
	p, err := t.client.Preview(ctx, r)
	if err != nil {
		return "", err
	}
	var l list
	l.line("%d experiments, named %s, in project %s. Each runs on: %s.", p.Count, phrase(p.Name), phrase(p.Project), clean(p.Spec.Device))
	for i, e := range p.Experiments {
		if i == 5 {
			break
		}
		var values []string
		for _, v := range e.Params {
			values = append(values, clean(v.Key)+"="+clean(string(v.Value)))
		}
		if len(values) > 0 {
			l.line("  %s", strings.Join(values, ", "))
		}
	}
	if p.Fits != nil {
		l.line("%d of them would start immediately.", p.Fits.Now)
		l.unless(p.Fits.Waiting, "The rest would wait: %s")
		if p.Fits.Now < p.Count {
			l.line("%s", p.Fits.StartText(time.Now().UTC()))
		}
	}
	l.unless(api.SecretsText(p.Secrets), "Secrets passed to the runs: %s")
	for _, w := range p.Warnings {
		l.line("warning: %s %s", clean(w.Message), clean(w.Hint))
	}
	if p.Mistake != nil {
		l.line("The submission can never start: %s %s", clean(p.Mistake.Message), clean(p.Mistake.Hint))
		return l.String(), nil
	}
	word, err := confirm(strings.ToLower(rand.Text()[:12]), r)
	if err != nil {
		return "", err
	}
	l.line("confirmation: %s", word)
	return l.String(), nil
}

type submitInput struct {
	submission
	Confirmation string `json:"confirmation" jsonschema:"the confirmation that preview returned for the same submission"`
}

func (t tools) submit(ctx context.Context, in submitInput) (string, error) {
	r, err := t.request(ctx, in.submission)
	if err != nil {
		return "", err
	}
	nonce, _, _ := strings.Cut(in.Confirmation, "-")
	if word, err := confirm(nonce, r); err != nil || word != in.Confirmation || len(nonce) < 12 {
		return "", errors.Join(err, errors.New("the submission does not match its preview: call preview with the same arguments, show the result to the user, and then submit with its confirmation"))
	}
	r.Key = "assistant-" + in.Confirmation // makes a repeated call idempotent
	added, err := t.client.Add(ctx, r)
	if err != nil {
		return "", err
	}
	var l list
	for i, e := range added.Experiments {
		if i == 20 {
			l.line("… and %d more", len(added.Experiments)-i)
			break
		}
		l.line("added to the queue: %s", summary(e))
	}
	if len(added.Filled) > 0 {
		l.line("warning: %s", clean(message.New("kit.filled", "settings", added.Filled).String()))
	}
	for _, w := range added.Warnings {
		l.line("warning: %s %s", clean(w.Message), clean(w.Hint))
	}
	return l.String(), nil
}

type changeInput struct {
	IDs    []uint64 `json:"ids" jsonschema:"IDs of at most 100 experiments"`
	Reason string   `json:"reason,omitempty" jsonschema:"reason, shown to users with the experiments"`
}

func (t tools) cancel(ctx context.Context, in changeInput) (string, error) {
	return t.change(ctx, api.BulkRequest{Action: "cancel", IDs: in.IDs, Reason: message.Plain(clean(in.Reason))})
}

type retryInput struct {
	changeInput
	TimeLimit string `json:"time_limit,omitempty" jsonschema:"a new maximum run time, such as 12h; 0 removes the limit"`
}

func (t tools) retry(ctx context.Context, in retryInput) (string, error) {
	q := api.BulkRequest{Action: "retry", IDs: in.IDs}
	if in.TimeLimit != "" {
		q.TimeLimit = new(api.Duration)
		if err := q.TimeLimit.Set(in.TimeLimit); err != nil {
			return "", fmt.Errorf("time_limit: %w", err)
		}
	}
	return t.change(ctx, q)
}

// change applies an action to experiments of the assistant's user. An administrator may change
// other users' experiments, but an assistant should not.
func (t tools) change(ctx context.Context, q api.BulkRequest) (string, error) {
	if len(q.IDs) == 0 || len(q.IDs) > 100 {
		return "", errors.New("specify 1 to 100 experiments")
	}
	me, err := t.client.Me(ctx)
	if err != nil {
		return "", err
	}
	for _, id := range q.IDs {
		d, err := t.client.Get(ctx, id)
		if err != nil {
			return "", err
		}
		if d.User != me.User {
			return "", fmt.Errorf("experiment %d belongs to %s, but the current user is %s; nothing was changed", id, clean(d.User), clean(me.User))
		}
	}
	changed, err := t.client.Bulk(ctx, q)
	if err != nil {
		return "", err
	}
	var l list
	l.line("%s: %s", q.Action, numbers(changed.Experiments))
	l.unless(changed.Message, "%s")
	return l.String(), nil
}
