package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/deveronica/cvlab/ui/api"
)

// Timeline returns the running and expected experiments on each GPU.
func (c *Client) Timeline(ctx context.Context) (api.Timeline, error) {
	return Get[api.Timeline](ctx, c, "/api/timeline", nil)
}

// Availability returns when a new experiment could get each number of GPUs on one machine.
func (c *Client) Availability(ctx context.Context) (api.Availability, error) {
	return Get[api.Availability](ctx, c, "/api/availability", nil)
}

// ResumeRecords lists the programs that were seen to resume or to start over. If user is empty, it
// lists those of all users.
func (c *Client) ResumeRecords(ctx context.Context, user string) (api.ResumeRecords, error) {
	q := url.Values{}
	if user != "" {
		q.Set("user", user)
	}
	return Get[api.ResumeRecords](ctx, c, "/api/resumable", q)
}

// ClearResumeRecord deletes the resume record of an experiment's user and program.
func (c *Client) ClearResumeRecord(ctx context.Context, experiment uint64) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: "/api/resumable/" + strconv.FormatUint(experiment, 10)})
}

// Shares returns the recent usage of users and projects.
func (c *Client) Shares(ctx context.Context) (api.Shares, error) {
	return Get[api.Shares](ctx, c, "/api/shares", nil)
}

// Scheduling returns the queue settings.
func (c *Client) Scheduling(ctx context.Context) (api.Scheduling, error) {
	return Get[api.Scheduling](ctx, c, "/api/scheduling", nil)
}

// Reservations returns the current and upcoming reservations.
func (c *Client) Reservations(ctx context.Context) (api.ReservationsAnswer, error) {
	return Get[api.ReservationsAnswer](ctx, c, "/api/reservations", nil)
}

// PatchScheduling changes the queue settings.
func (c *Client) PatchScheduling(ctx context.Context, p api.SchedulingPatch) (api.Scheduling, error) {
	return answer[api.Scheduling](ctx, c, call{method: http.MethodPatch, path: "/api/scheduling", body: p})
}

// Reserve creates a reservation.
func (c *Client) Reserve(ctx context.Context, r api.ReserveRequest) (api.Reserved, error) {
	return answer[api.Reserved](ctx, c, call{method: http.MethodPost, path: "/api/reservations", body: r})
}

// Unreserve cancels a reservation.
func (c *Client) Unreserve(ctx context.Context, id uint64) (api.MessageAnswer, error) {
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: "/api/reservations/" + strconv.FormatUint(id, 10)})
}

// Limits lists the limits of users and projects with their current usage.
func (c *Client) Limits(ctx context.Context) (api.LimitsAnswer, error) {
	return Get[api.LimitsAnswer](ctx, c, "/api/limits", nil)
}

// PatchLimit changes the limits of a user or a project, or the limits for everyone.
func (c *Client) PatchLimit(ctx context.Context, p api.LimitPatch) (api.Limit, error) {
	return answer[api.Limit](ctx, c, call{method: http.MethodPatch, path: "/api/limits", body: p})
}

// RemoveLimit removes all limits that were set for the subject of a patch.
func (c *Client) RemoveLimit(ctx context.Context, of api.LimitPatch) (api.MessageAnswer, error) {
	q := url.Values{}
	if of.Everyone {
		q.Set("everyone", "1")
	}
	for name, value := range map[string]string{"user": of.User, "project": of.Project} {
		if value != "" {
			q.Set(name, value)
		}
	}
	return answer[api.MessageAnswer](ctx, c, call{method: http.MethodDelete, path: "/api/limits", query: q})
}
