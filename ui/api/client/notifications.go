package client

import (
	"context"
	"net/http"

	"github.com/deveronica/cvlab/ui/api"
)

// Notifications returns the subscriptions and the delivery settings.
func (c *Client) Notifications(ctx context.Context) (api.Notifications, error) {
	var out api.Notifications
	err := c.do(ctx, call{method: http.MethodGet, path: "/api/notifications", out: &out})
	return out, err
}

// Subscribe creates a subscription to notifications.
func (c *Client) Subscribe(ctx context.Context, q api.SubscriptionRequest) (api.Subscription, error) {
	var out api.Subscription
	err := c.do(ctx, call{method: http.MethodPost, path: "/api/notifications", body: q, out: &out})
	return out, err
}

// Unsubscribe removes a subscription by ID.
func (c *Client) Unsubscribe(ctx context.Context, id string) error {
	return c.do(ctx, call{method: http.MethodDelete, path: "/api/notifications/" + segment(id)})
}

// TestNotification sends a test notification immediately.
func (c *Client) TestNotification(ctx context.Context, q api.NotificationTest) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/api/notifications/test", body: q})
}

// PatchDelivery changes how notifications are sent.
func (c *Client) PatchDelivery(ctx context.Context, q api.DeliveryPatch) error {
	return c.do(ctx, call{method: http.MethodPatch, path: "/api/notifications/delivery", body: q})
}
