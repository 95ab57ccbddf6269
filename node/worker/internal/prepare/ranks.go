package prepare

import (
	"strconv"
	"strings"
)

// Rendezvous says where this machine stands among those that run an attempt together, and where they meet. It is what the job finds
// in its environment. An attempt on one machine is a gang of one, whose processes meet there.
type Rendezvous struct {
	Nodes   int    `json:"nodes"`
	Rank    int    `json:"rank"`
	Address string `json:"address"` // of rank 0's machine
	Port    int    `json:"port"`    // there

	Device string `json:"-"` // the network interface of this machine that leads to the others; empty if it is not known
}

// gangFile keeps it in the run directory until the launch: rank 0 must tell the port again if its daemon is restarted before
// it has heard that it was taken.
const gangFile = "gang.json"

func (g *Rendezvous) write(dir string) error {
	if g == nil || g.Nodes == 1 {
		return nil
	}
	return writeNote(dir, gangFile, g)
}

// portOf is what a prepared attempt has to tell with its Start, for a daemon that has not prepared it itself: 0 for all but
// rank 0 of a gang.
func (l *Layout) portOf(experiment uint64, attempt int) int {
	var g Rendezvous
	if !l.readNote(experiment, attempt, gangFile, &g) || g.Rank != 0 {
		return 0
	}
	return g.Port
}

// tell adds what training programs read to find the other processes of their run. torchrun and all that is built on it take their
// defaults from PET_*, Lightning takes NODE_RANK, and init_process_group() takes RANK and WORLD_SIZE. What the user has set stays,
// and so do arguments of a launcher, which go before PET_*.
func (g *Rendezvous) tell(env map[string]string, gpus int) {
	if g == nil {
		return
	}
	processes, port := max(1, gpus), strconv.Itoa(g.Port)
	if g.Nodes > 1 {
		env["MASTER_ADDR"], env["MASTER_PORT"] = g.Address, port
		env["NNODES"], env["NODE_RANK"] = strconv.Itoa(g.Nodes), strconv.Itoa(g.Rank)
	}
	unless := map[string]string{
		"PET_NNODES": strconv.Itoa(g.Nodes), "PET_NODE_RANK": strconv.Itoa(g.Rank), "PET_NPROC_PER_NODE": strconv.Itoa(processes),
	}
	if g.Port != 0 { // else the programs' own defaults are as good
		unless["MASTER_ADDR"], unless["MASTER_PORT"] = g.Address, port
		unless["PET_MASTER_ADDR"], unless["PET_MASTER_PORT"] = bracketed(g.Address), port
	}
	if g.Nodes > 1 && processes == 1 {
		// The program itself is the one process of this machine. With more, something has to start them first, and a program that
		// does so by itself would take these for a sign that it was done.
		unless["RANK"], unless["WORLD_SIZE"], unless["LOCAL_RANK"] = strconv.Itoa(g.Rank), strconv.Itoa(g.Nodes), "0"
	}
	if g.Device != "" {
		// Else gloo takes the address that the host's own name has, which is 127.0.1.1 on most, and NCCL the first interface.
		unless["GLOO_SOCKET_IFNAME"], unless["NCCL_SOCKET_IFNAME"] = g.Device, "="+g.Device
	}
	for name, value := range unless {
		if _, set := env[name]; !set {
			env[name] = value
		}
	}
}

// bracketed is an address as torchrun wants it before a colon and a port.
func bracketed(address string) string {
	if strings.Contains(address, ":") {
		return "[" + address + "]"
	}
	return address
}
