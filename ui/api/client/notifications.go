package client

import (
	"context"
	"net/http"

	"github.com/deveronica/cvlab/ui/api"
)

// Notifications lists where people are notified, and how.
func (c *Client) Notifications(ctx context.Context) (api.Notifications, error) {
	var out api.Notifications
	err := c.do(ctx, call{method: http.MethodGet, path: "/api/notifications", out: &out})
	return out, err
}

// Subscribe asks to be notified.
func (c *Client) Subscribe(ctx context.Context, q api.SubscriptionRequest) (api.Subscription, error) {
	var out api.Subscription
	err := c.do(ctx, call{method: http.MethodPost, path: "/api/notifications", body: q, out: &out})
	return out, err
}

// Unsubscribe ends a subscription, by its ID.
func (c *Client) Unsubscribe(ctx context.Context, id string) error {
	return c.do(ctx, call{method: http.MethodDelete, path: "/api/notifications/" + segment(id)})
}

// TestNotification has a notification sent now.
func (c *Client) TestNotification(ctx context.Context, q api.NotificationTest) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/api/notifications/test", body: q})
}

// PatchDelivery changes how notifications are sent.
func (c *Client) PatchDelivery(ctx context.Context, q api.DeliveryPatch) error {
	return c.do(ctx, call{method: http.MethodPatch, path: "/api/notifications/delivery", body: q})
}
