package api

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// Subscription specifies where a user is notified, and of which events.
type Subscription struct {
	ID   string `json:"id"`
	User string `json:"user"`
	// Project subscribes to all users' runs in a project. "" means the user's own runs.
	Project string `json:"project"`
	// URL is the destination address. Only its owner and administrators see it in full.
	URL string `json:"url"`
	// On lists the events. An empty list means all.
	On []fsm.Event `json:"on"`
	// Machines reports whether the subscription covers every machine that goes offline.
	Machines  bool      `json:"machines"`
	Language  string    `json:"language"`
	CreatedAt time.Time `json:"created_at"`
	// Problem is the reason why the last notification failed, at ProblemAt. It is "" if it was
	// delivered.
	Problem   string     `json:"problem"`
	ProblemAt *time.Time `json:"problem_at"`
	// Warnings says why nothing can be delivered to the address at present.
	Warnings []Problem `json:"warnings,omitempty"`
}

// SubscriptionRequest creates a subscription. URL is an address in shoutrrr's format, a web
// address, or an email address.
type SubscriptionRequest struct {
	URL     string `json:"url"`
	Project string `json:"project,omitempty"`
	// On lists the events: ended, failed, idle, stalled and lost (all by default), and "each" for
	// every run of a sweep.
	On []fsm.Event `json:"on,omitempty"`
	// Language is "en" or "ko". It defaults to the language of the request.
	Language string `json:"language,omitempty"`
}

// Notifications holds the subscriptions that the caller may see, and the delivery settings.
type Notifications struct {
	Subscriptions []Subscription `json:"subscriptions"`
	Delivery      Delivery       `json:"delivery"`
}

// Delivery holds the settings for sending notifications. The mail server's user name and password
// are never shown.
type Delivery struct {
	MailServer string `json:"mail_server"`
	MailFrom   string `json:"mail_from"`
	// Address is the URL of the cluster's web UI, used in links.
	Address string `json:"address"`
}

// DeliveryPatch changes how notifications are sent. Omitted fields are unchanged. MailServer has
// the form smtp://USER:PASSWORD@HOST:PORT.
type DeliveryPatch struct {
	MailServer *string `json:"mail_server,omitempty"`
	MailFrom   *string `json:"mail_from,omitempty"`
	Address    *string `json:"address,omitempty"`
}

// NotificationTest requests a test notification to an address, or to the address of a subscription.
type NotificationTest struct {
	URL string `json:"url,omitempty"`
	ID  string `json:"id,omitempty"`
}
