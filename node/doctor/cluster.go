package doctor

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/tlscert"
	"github.com/deveronica/cvlab/ui/api"
)

// Names of the checks that nodes perform.
const (
	checkJob          = "test job"
	checkCertificate  = "certificate"
	checkBinary       = "binary"
	checkAccounts     = "accounts"
	checkStorage      = "storage"
	checkCUDA         = "CUDA"
	checkSharedMemory = "shared memory"
	checkLockedMemory = "locked memory"
	checkMounts       = "private mounts"
)

const (
	// jobTimeout limits all test jobs of a machine, including their preparation.
	jobTimeout = time.Minute
	// peerTimeout limits the check of another machine.
	peerTimeout = jobTimeout + 15*time.Second
)

// Cluster checks what only a running node can tell, on this machine and on all others.
type Cluster struct {
	Self  string // this node's ID
	View  func() fsm.View
	Peers *peer.Client
	// NoExec is set if the node's settings exclude experiments. Unable returns any other reason why
	// it runs none, or the zero message.
	NoExec bool
	Unable func() message.Message
	// TestJob runs a test job and returns the name of its account.
	TestJob func(context.Context) (string, error)
	// Host may be nil, which skips its checks.
	Host *Host
	// LargerDisk names a much larger disk than that of the data directory, if any. It may be nil.
	LargerDisk func() message.Message
	// Storage returns the storage of all machines.
	Storage      func(context.Context) []api.MachineStorage
	Certificates *tlscert.Store
	Logger       *slog.Logger
}

// report is one machine's response to a check.
type report struct {
	Findings []Finding `json:"findings"`
	// RunsJobs is set if the machine runs experiments. Shared is the account under which all of
	// them run, or "" if each runs as its user.
	RunsJobs bool   `json:"runs_jobs"`
	Shared   string `json:"shared,omitempty"`
}

// Mount registers the handler for other nodes' requests.
func (c *Cluster) Mount(mux *http.ServeMux) {
	mux.HandleFunc("POST /check", func(w http.ResponseWriter, r *http.Request) {
		// The check may take longer than the caller waits for the header.
		w.WriteHeader(http.StatusOK)
		if http.NewResponseController(w).Flush() == nil {
			peer.Respond(w, c.here(r.Context()))
		}
	})
}

// Check checks all machines at once.
func (c *Cluster) Check(ctx context.Context) api.Check {
	nodes := slices.SortedStableFunc(c.View().Nodes(), func(a, b *fsm.Node) int { return cmp.Compare(a.Name, b.Name) })
	reports := make([]report, len(nodes))
	var checks sync.WaitGroup
	for i, n := range nodes {
		checks.Go(func() { reports[i] = c.ask(ctx, n) })
	}
	checks.Wait()
	var all []Finding
	shared := map[string][]string{}
	for i, r := range reports {
		for _, f := range r.Findings {
			f.Machine = nodes[i].Name
			all = append(all, f)
		}
		if r.RunsJobs {
			shared[r.Shared] = append(shared[r.Shared], nodes[i].Name)
		}
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return cmp.Compare(b.Check, a.Check) }) // test jobs first
	all = slices.Concat(all, judgeAccounts(shared, c.View().Accounts().Shared), judgeScheduling(c.View()), judgeStorage(c.Storage(ctx)))
	return api.Check{OK: !slices.ContainsFunc(all, func(f Finding) bool { return !f.OK }), Findings: api.NonNil(all)}
}

// ask returns the report of one machine.
func (c *Cluster) ask(ctx context.Context, n *fsm.Node) (r report) {
	if n.ID == c.Self {
		return c.here(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	err := c.Peers.PostJSON(ctx, n.ID, "/check", struct{}{}, &r)
	if err == nil {
		return r
	}
	c.Logger.InfoContext(ctx, "could not check a machine", "node", n.Name, "error", err)
	return report{Findings: []Finding{failed(checkJob, message.New("doctor.no_response"), message.New("doctor.see_nodes"))}}
}

// here checks this machine.
func (c *Cluster) here(ctx context.Context) (r report) {
	if c.LargerDisk != nil {
		if larger := c.LargerDisk(); !larger.IsZero() {
			r.Findings = append(r.Findings, warning(checkStorage, larger, message.Message{}))
		}
	}
	switch unable := c.Unable(); {
	case c.NoExec:
		r.Findings = append(r.Findings, skipped(checkJob, message.New("doctor.no_exec"), message.Message{}))
	case !unable.IsZero():
		r.Findings = append(r.Findings, failed(checkJob, unable, message.Message{}))
	default:
		jobs, cancel := context.WithTimeout(ctx, jobTimeout)
		defer cancel()
		f, user := c.testJob(jobs)
		r.Findings = append(r.Findings, f)
		r.RunsJobs = true
		if os.Geteuid() != 0 || c.View().Accounts().Rule != fsm.AccountOfPerson {
			r.Shared = user
		}
		if c.Host != nil {
			r.Findings = append(r.Findings, readHostSettings(ctx, r.Shared).judge()...)
			if f.OK {
				r.Findings = append(r.Findings, c.Host.checkCUDA(jobs)...)
			}
		}
	}
	r.Findings = append(r.Findings, judgeCertificate(c.Certificates.Status(), time.Now())...)
	if program, err := os.Readlink(proc.Executable); err == nil && os.Getenv("INVOCATION_ID") != "" { // set by systemd
		r.Findings = append(r.Findings, judgeBinary(strings.TrimSuffix(program, " (deleted)"), packagedBinary, packagedUnit)...)
	}
	return r
}

func (c *Cluster) testJob(ctx context.Context) (f Finding, user string) {
	user, err := c.TestJob(ctx)
	switch {
	case err == nil:
		return passed(checkJob, message.New("doctor.job_ran", "account", user)), user
	case errors.Is(err, context.DeadlineExceeded):
		err = message.Err("doctor.job_timeout", "limit", jobTimeout)
	}
	return failed(checkJob, message.New("doctor.job_failed", "error", message.Of(err)), message.New("doctor.job_fix")), user
}

// judgeAccounts reports the machines on which experiments share an account. machines holds their
// names by that account, and those on which experiments run as their users under "". allowed
// is fsm.AccountSettings.Shared.
func judgeAccounts(machines map[string][]string, allowed bool) (found []Finding) {
	for _, user := range slices.Sorted(maps.Keys(machines)) {
		names := strings.Join(machines[user], ", ")
		fix := message.New("doctor.accounts_convert")
		if user == "root" {
			fix = message.New("doctor.accounts_rule")
		}
		switch {
		case user == "" && len(machines) == 1:
			found = append(found, passed(checkAccounts, message.New("cluster.accounts_person")))
		case user == "":
		case !allowed:
			found = append(found, warning(checkAccounts, message.New("doctor.accounts_closed", "node", names, "account", user), message.New("doctor.accounts_closed_fix")))
		case machines[""] != nil:
			found = append(found, warning(checkAccounts, message.New("doctor.accounts_mixed", "node", names, "account", user), fix))
		default:
			found = append(found, warning(checkAccounts, message.New("doctor.accounts_shared", "node", names, "account", user), fix))
		}
	}
	return found
}

// judgeStorage reports the disks that are below their floor, and the results without a second copy.
// The original of a dataset has none until something needs it.
func judgeStorage(machines []api.MachineStorage) (found []Finding) {
	size := func(bytes int64) string { return bytesize.Short(uint64(bytes)) }
	for _, m := range machines {
		add := func(f Finding) {
			f.Machine = m.Node
			found = append(found, f)
		}
		if d := m.Disk; d != nil && raftlog.DiskState(d.State).Short() {
			detail := message.New("storage.short", "free", size(d.Free), "total", size(d.Total), "floor", size(d.Floor))
			if d.NoInodes {
				detail = message.New("storage.title_short", "node", m.Node)
			}
			add(failed(checkStorage, detail, cmp.Or(m.Codes.Of("advice", m.Advice), message.New("storage.fix_short", "node", m.Node))))
		} else if m.Advice != "" {
			add(warning(checkStorage, m.Codes.Of("advice", m.Advice), message.Message{}))
		}
		x := m.AtRisk
		if len(x.Experiments)+x.Code > 0 || slices.ContainsFunc(x.Trees, func(t api.TreeAtRisk) bool { return !t.Original }) {
			add(warning(checkStorage, message.New("storage.only_here", "what", x.Codes.Of("summary", x.Summary)), message.New("storage.fix_unreplicated", "node", m.Node)))
		}
	}
	if len(found) == 0 {
		return []Finding{passed(checkStorage, message.New("storage.healthy"))}
	}
	return found
}

// judgeCertificate reports on the certificate of --tls-cert, if there is one.
func judgeCertificate(s tlscert.Status, now time.Time) []Finding {
	fix := message.New("doctor.certificate_fix")
	switch alert := s.Alert(now); {
	case s.File == "":
		return nil
	case alert.IsZero():
		return []Finding{passed(checkCertificate, message.New("doctor.certificate_valid", "names", strings.Join(s.Names, ", "), "time", s.Expires.UTC().Format(time.DateOnly)))}
	case now.Before(s.Expires): // the last usable certificate is still served
		return []Finding{warning(checkCertificate, alert, fix)}
	default:
		return []Finding{failed(checkCertificate, alert, fix)}
	}
}

// Files of the .deb and .rpm packages.
const (
	packagedBinary = "/usr/bin/cvlab"
	packagedUnit   = "/usr/lib/systemd/system/cvlab.service"
)

// judgeBinary warns if the package is installed, which its unit shows, but the service runs another
// binary than the package's.
func judgeBinary(program, packaged, unit string) []Finding {
	want, err := os.Stat(packaged)
	if _, noUnit := os.Stat(unit); err != nil || noUnit != nil {
		return nil
	}
	if got, err := os.Stat(program); err == nil && os.SameFile(got, want) {
		return nil
	}
	return []Finding{warning(checkBinary,
		message.New("doctor.other_binary", "program", program, "packaged", packaged),
		message.New("doctor.other_binary_fix", "program", program, "packaged", packaged))}
}

func failed(check string, detail, fix message.Message) Finding {
	f := Finding{Check: check}
	f.Detail, f.Fix = f.Codes.Say("detail", detail), f.Codes.Say("fix", fix)
	return f
}

func passed(check string, detail message.Message) Finding {
	f := failed(check, detail, message.Message{})
	f.OK = true
	return f
}

func warning(check string, detail, fix message.Message) Finding {
	f := failed(check, detail, fix)
	f.OK, f.Warning = true, true
	return f
}

func skipped(check string, detail, fix message.Message) Finding {
	f := failed(check, detail, fix)
	f.OK, f.Skipped = true, true
	return f
}
