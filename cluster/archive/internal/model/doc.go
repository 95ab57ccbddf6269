// Package model tests package archive against an in-memory reference. It contains only tests.
//
// A history is a random sequence of writes, kills, retries and machine faults. It runs archives
// on real directories, with a fake clock and network, and checks the storage contract after each
// step. To learn which machines really have a file, it searches their disks for the content.
//
//	go test -tags full ./cluster/archive/internal/model -histories 10000 -timeout 1h
//	go test -tags full ./cluster/archive/internal/model -histories 1 -seed 17 -log
//
// The seed determines the steps but not the order of goroutines, so reproducing a failure may take
// -count. The fake clock stops while a goroutine waits for a mutex: a history hangs if an archive
// holds a contended mutex while it waits for the network.
package model
