package api

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

type (
	UsersAnswer struct {
		Users []User `json:"users"`
	}
	TokensAnswer struct {
		Tokens []TokenInfo `json:"tokens"`
	}
)

// User is a person, as the tokens and experiments name them.
type User struct {
	Name        string             `json:"name"`
	Role        fsm.Role           `json:"role" openapi:"maybe-empty"` // the greatest of their tokens and sessions; empty without one
	Experiments int                `json:"experiments"`
	Counts      map[fsm.Status]int `json:"counts"`
	// GPUSeconds, IdleGPUSeconds and WaitedSeconds are as in UsageSum, over all time.
	GPUSeconds     Number  `json:"gpu_seconds"`
	IdleGPUSeconds *Number `json:"idle_gpu_seconds"`
	WaitedSeconds  Number  `json:"waited_seconds"`
	// DiskBytes is the size of their run files, shipped code, environment snapshots and dataset
	// copies, each counted once.
	DiskBytes uint64 `json:"disk_bytes"`
	// Account is the Unix account that an administrator has given their experiments; empty: the one with their name.
	Account string `json:"account"`
	// UserID is for machines that know no such account; 0 until the first experiment needed it.
	UserID      uint32 `json:"user_id"`
	AllowSetuid bool   `json:"allow_setuid"` // see Accounts
	// OnlyUserID means that their experiments run with UserID on every machine, because their name
	// came from the identity provider and they have no Account.
	OnlyUserID bool `json:"only_user_id,omitempty"`
	Removed    bool `json:"removed,omitempty"`
	// Issuer and Subject identify their account at the identity provider. SignsInAs and Blocked are
	// as in RolePatch. Only administrators receive these four.
	Issuer    string     `json:"issuer,omitempty"`
	Subject   string     `json:"subject,omitempty"`
	SignsInAs string     `json:"signs_in_as,omitempty"`
	Blocked   bool       `json:"blocked,omitempty"`
	Status    UserStatus `json:"status,omitempty"`
	// AssignedRole is Role, or else the role of the user's invitation, admission rule or most
	// recently expired token. It is empty if unknown.
	AssignedRole fsm.Role `json:"assigned_role,omitempty"`
	// Expires is when the access or the invitation ends or ended. It is omitted if it never does.
	Expires *time.Time `json:"expires,omitempty"`
	// Machines lists the machines whose node runs under the user's account, which makes the user an
	// administrator.
	Machines []string `json:"machines,omitempty"`
	// RunsAs is sent only to administrators, and omitted if the lookup fails.
	RunsAs *UnixAccount `json:"runs_as,omitempty"`
}

// UserRemoval lists what removing a user has stopped, and what continues.
type UserRemoval struct {
	Shells        []uint64 `json:"shells"` // interactive experiments that were cancelled
	Held          []uint64 `json:"held"`   // experiments that were pending
	Subscriptions int      `json:"subscriptions"`
	Reservations  []uint64 `json:"reservations"`
	// Running are the experiments that continue. CancelCommand cancels them; it is empty for none.
	Running       []uint64 `json:"running"`
	CancelCommand string   `json:"cancel_command"`
	// Tokens, Sessions and Secrets count what is deleted. Tokens includes invitations.
	Tokens   int `json:"tokens"`
	Sessions int `json:"sessions"`
	Secrets  int `json:"secrets"`
	// Blocked reports that the user's account at the identity provider can no longer sign in.
	Blocked bool `json:"blocked"`
	// Machines is as in User. The user remains an administrator until these are removed.
	Machines []string `json:"machines,omitempty"`
	// Owned is what stays theirs, unless it is given to another user. It is omitted if there is none.
	Owned *Owned `json:"owned,omitempty"`
}

// Owned lists what belongs to a user.
type Owned struct {
	// PrivateProjects can be transferred. PublicProjects have the user's runs, and no owner.
	PrivateProjects []string `json:"private_projects"`
	PublicProjects  []string `json:"public_projects"`
	// Datasets holds each name with the location of its original, such as "pets (gpu1:/data/pets)".
	Datasets []string `json:"datasets"`
	// Environments holds the distinct paths of the snapshots.
	Environments []string `json:"environments"`
}

// AttemptTokenPrefix begins the tokens with which experiments act for the people who submitted them.
const AttemptTokenPrefix = "cvx_"

// Me is who a token belongs to.
type Me struct {
	User    string     `json:"user"`
	Role    fsm.Role   `json:"role"`
	Token   string     `json:"token"` // ID of the token, never the secret
	Expires *time.Time `json:"expires"`
	// Experiment is the one whose program asks in the name of User.
	Experiment uint64 `json:"experiment,omitempty"`
	// Urgent says whether they may use the priority urgent, and move experiments past those of others.
	Urgent bool `json:"urgent"`
	// High reports whether they may use the high priority.
	High bool `json:"high"`
}

// TokenInfo is a token without its secret.
type TokenInfo struct {
	ID        string         `json:"id"`
	Kind      fsm.AccessKind `json:"kind"`
	User      string         `json:"user"`
	Role      fsm.Role       `json:"role" openapi:"maybe-empty"`
	Uses      int            `json:"uses"` // machines a join token may still admit
	By        string         `json:"by"`   // the name of a user or machine
	CreatedAt time.Time      `json:"created_at"`
	Expires   *time.Time     `json:"expires"` // null: never
	Expired   bool           `json:"expired"` // also for a join token that is used up
	// Parent is the ID of the token that this one was created with, and ends with.
	Parent string `json:"parent,omitempty"`
}

// Session is a browser that is signed in.
type Session struct {
	ID        string    `json:"id"`
	User      string    `json:"user"`
	Role      fsm.Role  `json:"role"`
	CreatedAt time.Time `json:"created_at"`
	Expires   time.Time `json:"expires"`
	Current   bool      `json:"current"` // the one that asks
}

// RolePatch changes what a user may do, in all their tokens and sessions, or as whom their experiments run. What is left out stays as it is.
type RolePatch struct {
	Role fsm.Role `json:"role,omitempty"`
	// Account is the name of a Unix account; empty: the one with the user's name.
	Account     *string `json:"account,omitempty"`
	AllowSetuid *bool   `json:"allow_setuid,omitempty"` // see Accounts
	// SignsInAs is an e-mail address. The next account of the identity provider that signs in with
	// it, verified, is bound to the user. Empty unbinds the user.
	SignsInAs *string `json:"signs_in_as,omitempty"`
	// Subject binds the user to the account with this "sub" claim at the current identity provider.
	// Empty unbinds the user.
	Subject *string `json:"subject,omitempty"`
	// Blocked keeps their account at the identity provider out. Removing a user sets it.
	Blocked *bool `json:"blocked,omitempty"`
}

// IdentityProvider is where people sign in with the account of their university, by OpenID Connect.
type IdentityProvider struct {
	Issuer   string `json:"issuer"` // such as https://login.uni.example/realms/main
	ClientID string `json:"client_id"`
	// ClientSecret is never told. Left out, the one that is set stays.
	ClientSecret string `json:"client_secret,omitempty"`
	Title        string `json:"title"` // on the button
	// Claim has the name of a person; empty for preferred_username.
	Claim string `json:"claim"`
	// Address is that of the pages where a proxy stands before them; empty: as the browser has it.
	Address string `json:"address"`
	// TrustEmail takes e-mail addresses for true that the provider does not call verified.
	TrustEmail bool `json:"trust_email"`
	// Authorities are further certificates, as PEM, for a provider that public ones do not vouch for.
	Authorities string      `json:"authorities,omitempty"`
	Admit       []Admission `json:"admit"`
	// Redirects are the addresses that have to be registered at the provider: one for each machine.
	Redirects []string `json:"redirects,omitempty"`
}

// Admission lets some people in; the first rule that fits decides.
type Admission struct {
	Who  string   `json:"who"` // a user's name, a verified e-mail address, @DOMAIN, group:NAME, or * for all
	Role fsm.Role `json:"role"`
}

// TokenRequest asks for a new token. Kind join needs nothing else (1 use, 1 hour); kind user needs User and Role. Kind login
// needs them too and gives a code that signs a browser in once, on any node, at /login?code=CODE (15 minutes).
type TokenRequest struct {
	Kind fsm.AccessKind `json:"kind"`
	User string         `json:"user,omitempty"`
	Role fsm.Role       `json:"role,omitempty"`
	Uses int            `json:"uses,omitempty"`
	TTL  Duration       `json:"ttl,omitempty"` // 0: an hour for join, for ever for user
}

// OwnTokenRequest restricts a token that users create for themselves.
type OwnTokenRequest struct {
	// Role defaults to the caller's, and cannot exceed it.
	Role fsm.Role `json:"role,omitempty"`
	// TTL defaults to 90 days, and is capped at that.
	TTL Duration `json:"ttl,omitempty"`
}

// NewToken is a token that was just made; its text is shown this once.
type NewToken struct {
	Token   string     `json:"token"`
	ID      string     `json:"id"`
	Expires *time.Time `json:"expires"`
	// Role is set in the response to an OwnTokenRequest.
	Role fsm.Role `json:"role,omitempty"`
	// Login is the command that signs a person in on their own computer. It asks for the token.
	Login string `json:"login,omitempty"`
	// Install is the command that installs cvlab on a new machine and joins it with this join token.
	Install string `json:"install,omitempty"`
}

// SessionsAnswer is the answer to a question for sessions.
type SessionsAnswer struct {
	Sessions []Session `json:"sessions"`
}

// AuditEntry is one line of who did what, and when.
type AuditEntry struct {
	Index uint64    `json:"index"` // of the log
	At    time.Time `json:"at"`
	By    string    `json:"by"` // a person, or the name of a node
	// Experiment is the one whose program did it in that person's name.
	Experiment uint64 `json:"experiment,omitempty"`
	// Assistant is the coding assistant through which that person did it.
	Assistant string `json:"assistant,omitempty"`
	What      string `json:"what"` // one word: submit, cancel, drain …
	// Sentence says it for people.
	Sentence string `json:"sentence"`
	// Refused says that nothing was changed: somebody reported or asked for what was not theirs, or no longer was.
	Refused bool  `json:"refused"`
	Codes   Codes `json:"codes,omitzero"`
}

// Audit is one page of who did what, newest first.
type Audit struct {
	Entries []AuditEntry `json:"entries"`
	// Next is the cursor of the next page, empty on the last.
	Next string `json:"next"`
}

// ProjectsAnswer is the answer to a question for all projects.
type ProjectsAnswer struct {
	Projects []Project `json:"projects"`
}

// Project is the experiments that share a project name.
type Project struct {
	Name        string             `json:"name"`
	Experiments int                `json:"experiments"`
	Counts      map[fsm.Status]int `json:"counts"`
	Users       []string           `json:"users"`
	FirstAt     time.Time          `json:"first_at"` // submission of the oldest
	LastAt      time.Time          `json:"last_at"`  // submission of the newest
	Tags        []string           `json:"tags"`
	Notes       string             `json:"notes"`
	// Activity is how many experiments were submitted in each of the last 30 times 24 hours, the newest last.
	Activity []int `json:"activity"`
	// Metrics are the names that its experiments have reported.
	Metrics []string `json:"metrics"`
	// Metric is what its experiments are compared by, with Goal min or max; both are empty until somebody chose.
	Metric string `json:"metric"`
	Goal   string `json:"goal"`
	// Rules say where its runs print metrics. Rereading is the number of runs whose results do not
	// reflect them, or Metric, yet.
	Rules     []string `json:"rules,omitempty"`
	Rereading int      `json:"rereading,omitempty"`
	// Personal is set if the caller's changes of the goal and the rules apply only to her own runs.
	// Metric, Goal and Rules are then those that apply to her runs.
	Personal bool `json:"personal,omitempty"`
	// OwnGoals lists the users whose runs are ranked by a goal of their own.
	OwnGoals []string `json:"own_goals,omitempty"`
	// Preview is set in the response to a patch that adds rules.
	Preview *RulesPreview `json:"preview,omitempty"`
	// Warnings says if no run has the metric that was chosen.
	Warnings []Problem `json:"warnings,omitempty"`
	// Best is the experiment that is best by Metric; null when none has such a value.
	Best *Best `json:"best"`
	// Ranking is that choice, or else a guess from the names of the metrics; null when no name tells a goal. Top is the best by it.
	Ranking *Ranking `json:"ranking"`
	Top     *Best    `json:"top"`
	// Records are the experiments that were better than all submitted before them, oldest first; of more than 50 the first and the newest.
	Records []BestSoFar `json:"records"`
	// Latest is the experiment that completed or failed last; null when none has.
	Latest *Latest `json:"latest"`
	// Sweep is the newest sweep that has not ended; null for none.
	Sweep *Sweep `json:"sweep"`
	// DiskBytes is the size of its run files and shipped code, without copies on other machines.
	DiskBytes uint64 `json:"disk_bytes"`
	// Keep is how long files are kept after the end of a run, such as 90d, or forever; empty means KeepDefault, that of the cluster.
	Keep        string `json:"keep"`
	KeepDefault string `json:"keep_default"`
	// Expiring is what goes next; null for nothing.
	Expiring *Expiring `json:"expiring"`
	// Private, Readers and Owner are as in Readers.
	Private bool     `json:"private"`
	Readers []string `json:"readers"`
	Owner   string   `json:"owner"`
	// SharesCode is set if the caller has shared their code with the project's readers.
	SharesCode bool `json:"shares_code,omitempty"`
	// OnResume and Environment are the caller's own defaults of these options.
	OnResume    string `json:"on_resume,omitempty"`
	Environment string `json:"environment,omitempty"`
}

// Reindexed is what a node found in the files of the runs that it has.
type Reindexed struct {
	Node string `json:"node"`
	Name string `json:"name"`
	Runs int    `json:"runs"` // whose files were read
	// Series are the metrics found in them; Changed how many runs have other results now than the lists had.
	Series  int `json:"series"`
	Changed int `json:"changed"`
	// Missing are ended runs whose files are gone, Strangers directories of runs that the state does not know.
	Missing   int `json:"missing"`
	Strangers int `json:"strangers"`
	// Away says that the node is gone or does not answer, and that its runs were read from the copies that others have.
	Away  bool   `json:"away"`
	Error string `json:"error"` // why the node did not answer; empty when it did
	Codes Codes  `json:"codes,omitzero"`
}

// Best is the best value of a project's metric, and whose it is.
type Best struct {
	Experiment uint64  `json:"experiment"`
	Name       string  `json:"name"`
	Value      float64 `json:"value"`
	// Failed reports that the experiment failed after it had reached Value.
	Failed bool `json:"failed"`
}

// BestSoFar is a step in the curve of a project's best value so far.
type BestSoFar struct {
	Experiment uint64 `json:"experiment"`
	// Earlier is how many experiments of the project were submitted before it.
	Earlier int     `json:"earlier"`
	Value   float64 `json:"value"`
}

// Latest is the newest result of a project.
type Latest struct {
	Experiment uint64     `json:"experiment"`
	Name       string     `json:"name"`
	Status     fsm.Status `json:"status"`
	Value      Number     `json:"value"` // by the project's ranking; null for none
	EndedAt    time.Time  `json:"ended_at"`
	// Diverged reports that the loss or the goal became NaN or infinite and stayed so.
	Diverged bool `json:"diverged"`
}

// ProjectPatch changes what people say of a project; nil means unchanged.
type ProjectPatch struct {
	Metric *string   `json:"metric,omitempty"`
	Goal   *string   `json:"goal,omitempty"` // min or max; if omitted or empty, it follows from the metric's name
	Tags   *[]string `json:"tags,omitempty"`
	Notes  *string   `json:"notes,omitempty"`
	// Keep is how long files are kept after the end of a run: a time such as 90d, forever, or default.
	Keep *string `json:"keep,omitempty"`
	// AddTags and RemoveTags are as in Patch.
	AddTags    *[]string `json:"add_tags,omitempty"`
	RemoveTags *[]string `json:"remove_tags,omitempty"`
	// AddRules and RemoveRules change the reading rules, as in RulesRequest. Unless a user has chosen
	// a metric, that of the first rule becomes the goal.
	AddRules    *[]string `json:"add_rules,omitempty"`
	RemoveRules *[]string `json:"remove_rules,omitempty"`
	// ShareCode lets the project's readers read the code and inputs of all the caller's runs in it.
	ShareCode *bool `json:"share_code,omitempty"`
	// OnResume and Environment are the caller's own defaults for later submissions. auto removes one.
	OnResume    *string `json:"on_resume,omitempty"`
	Environment *string `json:"environment,omitempty"`
}

// ReindexAnswer is the answer of a reindex.
type ReindexAnswer struct {
	Nodes []Reindexed `json:"nodes"`
	// Warnings name the goals, searches, saved views and reports that are left without a metric.
	Warnings []Problem `json:"warnings,omitempty"`
}
