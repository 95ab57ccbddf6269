package server

import (
	"net/http"
	"testing"
)

func TestWhoMayExtendASearch(t *testing.T) {
	l := newLab(t)
	l.want(http.StatusCreated, "POST", "/api/queue/add", tokenAna, `{"command": ["train", "{lr}"], "search": ["trials=2", "ranges.lr={min: 0.1, max: 0.9}"]}`)
	l.want(http.StatusForbidden, "POST", "/api/queue/1/extend", tokenBob, `{"trials": 1}`)
	l.want(http.StatusUnprocessableEntity, "POST", "/api/queue/1/extend", tokenAna, `{"trials": 0}`)
	l.want(http.StatusCreated, "POST", "/api/queue/2/extend", tokenAdmin, `{"trials": 1}`)
	if e := l.state.View().Experiment(3); e == nil || e.User != "ana" || e.Batch != 1 {
		t.Errorf("the administrator added %+v", e)
	}
}
