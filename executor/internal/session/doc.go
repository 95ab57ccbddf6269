// Package session is the SSH server that lets users into a running attempt.
//
// The supervisor starts one server process per connection, with the attempt's account, cgroup,
// mounts, directory and environment. Commands, terminals, file transfers and forwards therefore
// have exactly the job's privileges, and this package makes no access decisions. It does not
// authenticate clients either, because the node has already done so.
package session
