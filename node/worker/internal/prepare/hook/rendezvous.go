package hook

import (
	"strconv"
	"strings"
)

// Rendezvous describes this machine's rank among the machines that run an attempt together, and the
// address at which they meet. The job receives it in its environment. A single-machine attempt is a
// gang of one, whose processes meet locally.
type Rendezvous struct {
	Nodes   int    `json:"nodes"`
	Rank    int    `json:"rank"`
	Address string `json:"address"` // of rank 0's machine
	Port    int    `json:"port"`    // on rank 0's machine

	Device string `json:"-"` // local network interface to the others; empty if unknown
}

// Tell adds the variables that training programs use to find the other processes of their run.
// torchrun and the tools built on it take their defaults from PET_*, Lightning reads NODE_RANK, and
// init_process_group() reads RANK and WORLD_SIZE. Variables that the user has set are preserved,
// and a launcher's arguments take precedence over PET_*.
func (g *Rendezvous) Tell(env map[string]string, gpus int) {
	if g == nil {
		return
	}
	processes := max(1, gpus)
	port := strconv.Itoa(g.Port)
	if g.Nodes > 1 {
		env["MASTER_ADDR"] = g.Address
		env["MASTER_PORT"] = port
		env["NNODES"], env["NODE_RANK"] = strconv.Itoa(g.Nodes), strconv.Itoa(g.Rank)
	}
	unless := map[string]string{
		"PET_NNODES": strconv.Itoa(g.Nodes), "PET_NODE_RANK": strconv.Itoa(g.Rank), "PET_NPROC_PER_NODE": strconv.Itoa(processes),
	}
	if g.Port != 0 { // otherwise the programs' defaults suffice
		unless["MASTER_ADDR"] = g.Address
		unless["MASTER_PORT"] = port
		unless["PET_MASTER_ADDR"] = bracketed(g.Address)
		unless["PET_MASTER_PORT"] = port
	}
	if g.Nodes > 1 && processes == 1 {
		// The program itself is the only process on this machine. With more processes, a launcher
		// must start them first, and a program that launches them itself would take these variables
		// to mean that this was already done.
		unless["RANK"] = strconv.Itoa(g.Rank)
		unless["WORLD_SIZE"] = strconv.Itoa(g.Nodes)
		unless["LOCAL_RANK"] = "0"
	}
	if g.Device != "" {
		// Otherwise gloo uses the address of the host name, which is 127.0.1.1 on most hosts, and
		// NCCL uses the first interface.
		unless["GLOO_SOCKET_IFNAME"] = g.Device
		unless["NCCL_SOCKET_IFNAME"] = "=" + g.Device
	}
	for name, value := range unless {
		if _, set := env[name]; !set {
			env[name] = value
		}
	}
}

// bracketed formats an address for use in torchrun's host:port syntax.
func bracketed(address string) string {
	if strings.Contains(address, ":") {
		return "[" + address + "]"
	}
	return address
}
