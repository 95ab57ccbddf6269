package signin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// ListUsers lists everyone who has or had access, is invited, or owns experiments.
func (s *Users) ListUsers(w http.ResponseWriter, r *http.Request) error {
	view := s.Cluster.State().View()
	now := s.Cluster.Now()
	by := map[string]*api.User{}
	get := func(name string) *api.User {
		if by[name] == nil {
			by[name] = &api.User{Name: name, Counts: map[fsm.Status]int{}}
		}
		return by[name]
	}
	held := credentialsByUser(view, now)
	for name := range held {
		get(name)
	}
	for p := range view.People() {
		if hasIdentity(p) {
			get(p.Name)
		}
	}
	for sub := range view.Subscriptions() { // subscriptions outlast their user's tokens
		get(sub.User)
	}
	for e := range view.Experiments() {
		u := get(e.User)
		u.Experiments++
		u.Counts[e.Status]++
	}
	for subject, disk := range view.Disks() {
		if u := by[subject.User]; u != nil && subject.User != "" {
			u.DiskBytes = disk.Total()
		}
	}
	used := map[string]fsm.Used{}
	view.Usage(0, now, func(k fsm.UsageKey, u fsm.Used) {
		sum := used[k.User]
		sum.Add(u)
		used[k.User] = sum
	})
	admin := handler.CallerOf(r).Role.Allows(fsm.Admin)
	out := make([]api.User, 0, len(by))
	for _, u := range by {
		sum := present.UsageSum(used[u.Name])
		u.GPUSeconds = sum.GPUSeconds
		u.IdleGPUSeconds = sum.IdleGPUSeconds
		u.WaitedSeconds = sum.WaitedSeconds
		u.Role = held[u.Name].role
		u.Machines = held[u.Name].machines
		u.Status, u.AssignedRole, u.Expires = accessStatus(view, u.Name, held[u.Name])
		u.Removed = u.Status == api.UserRemoved
		if p := view.Person(u.Name); p != nil {
			u.Account = p.Account
			u.UserID = p.ID
			u.AllowSetuid = p.MayGain
			u.OnlyUserID = p.OnlyID()
			if admin {
				u.Issuer, u.Subject = p.Identity()
				u.SignsInAs = p.SignsInAs
				u.Blocked = p.Blocked
			}
		}
		out = append(out, *u)
	}
	slices.SortFunc(out, func(a, b api.User) int { return strings.Compare(a.Name, b.Name) })
	if admin {
		s.resolveAccounts(r.Context(), out)
	}
	return handler.Answer(w, http.StatusOK, api.UsersAnswer{Users: out})
}

// accessStatus returns a user's status, their assigned role, and when their access ends or ended.
func accessStatus(v fsm.View, name string, held userCredentials) (api.UserStatus, fsm.Role, *time.Time) {
	p := v.Person(name)
	provider := v.IdentityProvider()
	sso := provider != nil && hasIdentity(p) && !p.Blocked
	expired := cmp.Or(held.expired, &fsm.Access{})
	switch {
	case held.role != "" && sso:
		return api.UserActive, held.role, nil
	case held.role != "":
		return api.UserActive, held.role, api.TimeOrNull(held.last.ExpiresAt)
	case len(held.invitations) > 0:
		return api.UserInvited, held.invitations[0].Role, &held.invitations[0].ExpiresAt
	case sso && p.Subject == "":
		return api.UserInvited, cmp.Or(ownRule(provider, name), expired.Role), nil
	case sso:
		return api.UserSignedOut, cmp.Or(ownRule(provider, name), expired.Role), nil
	case held.expired != nil:
		return api.UserExpired, expired.Role, &expired.ExpiresAt
	case p != nil && (p.Removed || p.Blocked):
		return api.UserRemoved, "", nil
	}
	return api.UserNoAccess, "", nil
}

// Limits of the account lookups for one list, which may query a directory service.
const (
	lookupTime      = 2 * time.Second
	parallelLookups = 8
)

// resolveAccounts sets the account that each user's experiments run as on this machine.
func (s *Users) resolveAccounts(ctx context.Context, users []api.User) {
	status := s.Cluster.Status(ctx)
	node := status.Accounts.Account
	machine := status.Answered.Name
	if node == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	var lookups sync.WaitGroup
	slots := make(chan struct{}, parallelLookups)
	for i := range users {
		u := &users[i]
		if node != "root" || status.Accounts.Rule != fsm.AccountOfPerson {
			u.RunsAs = &api.UnixAccount{Machine: machine, Name: node, Shared: true}
			continue
		}
		slots <- struct{}{}
		lookups.Go(func() {
			u.RunsAs = s.accountOf(ctx, machine, u)
			<-slots
		})
	}
	lookups.Wait()
}

// accountOf returns the account of a user on a machine that runs experiments as their owners, or
// nil if the lookup fails.
func (s *Users) accountOf(ctx context.Context, machine string, u *api.User) *api.UnixAccount {
	dedicated := &api.UnixAccount{Machine: machine, UID: u.UserID}
	if u.OnlyUserID {
		return dedicated
	}
	switch p, err := s.FindAccount(ctx, cmp.Or(u.Account, u.Name)); {
	case err == nil && (u.Account != "" || p.Name == u.Name):
		return &api.UnixAccount{Machine: machine, Name: p.Name, UID: p.UID}
	case err != nil && !errors.Is(err, account.ErrUnknown) && !errors.Is(err, account.ErrSystem):
		return nil
	case u.Account != "":
		return &api.UnixAccount{Machine: machine, Name: u.Account, Missing: true}
	}
	return dedicated
}
