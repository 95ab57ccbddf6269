package events

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// interests selects the events that a client receives.
type interests struct {
	topics          map[string]bool
	projects, users []string // empty means all
}

// interestsOf parses interests from a query. A client that specifies a project or a user receives
// only experiment events.
func interestsOf(query url.Values, caller string) (interests, error) {
	x := interests{topics: map[string]bool{}, projects: query["project"]}
	for _, user := range query["user"] {
		if user == "me" {
			user = caller
		}
		x.users = append(x.users, user)
	}
	for _, words := range query["topic"] {
		for topic := range strings.SplitSeq(words, ",") {
			if !slices.Contains(api.Topics(), topic) {
				return x, api.NewError(http.StatusBadRequest, message.New("api.topic_unknown", "topic", message.Clip(topic, 50)),
					message.New("api.parameters", "parameters", strings.Join(api.Topics(), ", ")))
			}
			x.topics[topic] = true
		}
	}
	if len(x.topics) > 0 {
		return x, nil
	}
	all := api.Topics()
	if len(x.projects)+len(x.users) > 0 {
		all = []string{api.TopicExperiment, api.TopicEnded}
	}
	for _, topic := range all {
		x.topics[topic] = true
	}
	return x, nil
}

// about reports whether the client is interested in experiments of this project and user.
func (x *interests) about(project, user string) bool {
	return (len(x.projects) == 0 || slices.Contains(x.projects, project)) && (len(x.users) == 0 || slices.Contains(x.users, user))
}
