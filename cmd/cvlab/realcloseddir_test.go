//go:build integration

package main

import "testing"

func TestRealVenvTravelsBelowAClosedDirectory(t *testing.T) {
	t.Parallel()
	needsVenv(t)
	l := newEnvironmentLab(t, diskOptions{closed: true, argsOf: map[string][]string{"m1": {"--accounts", "person"}}}, createVenv, inVenv)
	l.mustOn(l.machines[1], `for d in /usr/lib/python3.*; do mount -t tmpfs none "$d"; done; chmod 700 "$HOME"`)
	l.travels(l.local + "/venv\n")
}
