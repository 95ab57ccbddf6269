package api

// LimitsAnswer lists the limits of all users, and of the projects that have any.
type LimitsAnswer struct {
	Limits []Limit `json:"limits"`
}

// Limit holds the limits and the current usage of a user or project.
type Limit struct {
	// Everyone marks the default limit for users who have none of their own. Otherwise User or
	// Project identifies the subject.
	Everyone bool   `json:"everyone"`
	User     string `json:"user"`
	Project  string `json:"project"`
	// Waiting includes held experiments. Disk is in bytes.
	GPUs    LimitOf `json:"gpus"`
	Waiting LimitOf `json:"waiting"`
	Disk    LimitOf `json:"disk"`
	// DiskParts is what Disk.Used consists of.
	DiskParts DiskParts `json:"disk_parts,omitzero"`
	// Urgent reports whether the user may use the urgent priority and move their experiments ahead
	// of other users'. It is always false for a project.
	Urgent bool `json:"urgent"`
	// High reports whether the user may use the high priority, which Urgent implies. It is always
	// false for a project.
	High bool `json:"high"`
	// Set names the limits that were set for this user or project: gpus, waiting, disk, urgent or
	// high. The others use the default for everyone.
	Set []string `json:"set"`
}

// DiskParts is disk usage by kind, in bytes. Everything counts once, however many runs share it and
// however many machines have a copy. Environments and datasets belong to no project.
type DiskParts struct {
	Runs         uint64 `json:"runs"`
	Code         uint64 `json:"code"`
	Environments uint64 `json:"environments"`
	Datasets     uint64 `json:"datasets"`
}

// LimitOf is one limit and its current usage.
type LimitOf struct {
	Limit *int64 `json:"limit"` // null if unlimited
	Used  *int64 `json:"used"`  // null if unknown, or in the limit for everyone
}

// LimitPatch changes the limits of one user, of one project, or for everyone. Limits that are
// neither set nor named in Unset are unchanged.
type LimitPatch struct {
	Everyone bool   `json:"everyone,omitempty"`
	User     string `json:"user,omitempty"`
	Project  string `json:"project,omitempty"`
	// -1 means unlimited, even for a user when there is a limit for everyone.
	GPUs    *int64 `json:"gpus,omitempty"`
	Waiting *int64 `json:"waiting,omitempty"`
	Disk    *int64 `json:"disk,omitempty"` // bytes
	Urgent  *bool  `json:"urgent,omitempty"`
	High    *bool  `json:"high,omitempty"`
	// Unset names the limits to reset to the default for everyone, as in Limit.Set.
	Unset []string `json:"unset,omitempty"`
}
