package fsm_test

import (
	"encoding/json"
	"errors"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

var update = flag.Bool("update", false, "write the golden files anew")

func ptr[T any](v T) *T { return &v }

// everyCommand has one full example of each kind: every field is set, so that a renamed tag is seen.
func everyCommand() []fsm.Command {
	node := fsm.Node{
		ID: "NODEIDNODEIDNODEIDNODEIDNO", Name: "gpu1", Mesh: "10.0.0.1:7000", Gossip: "10.0.0.1:7001", HTTP: "10.0.0.1:7002",
		NoExec: true, NoUI: true, GPUs: []fsm.GPU{{UUID: "GPU-1", Index: 1, Name: "RTX 4090", Memory: 24 << 30}}, CPUSlots: 4,
		Labels: map[string]string{"zone": "b"}, BootID: "boot", Version: "v1", Draining: true, Removed: true, JoinedAt: epoch,
	}
	spec := fsm.Spec{
		Config: "lr: [0.1, 0.2] # swept\n", Command: []string{"python", "train.py"}, Shell: "true", Name: "n", Project: "p", Priority: fsm.High, Epochs: 3,
		Device:    fsm.Device{Kind: fsm.DeviceGPU, Count: 2, Node: "gpu1", Indexes: []int{0, 1}, Memory: 20 << 30},
		Where:     map[string]string{"gpu": "RTX"},
		TimeLimit: fsm.Duration(12 * time.Hour), Retries: 2, After: []uint64{17}, MaxParallel: 4, Env: map[string]string{"A": "b"},
		Launcher: "torchrun", OnContactLoss: "freeze", Notify: []string{"https://example.org"}, Code: "sha",
		Axes: []fsm.Axis{{Key: "lr", Values: []json.RawMessage{json.RawMessage(`0.1`), json.RawMessage(`"x\u003cy"`)}}},
	}
	access := fsm.Access{
		ID: "t1", Kind: fsm.AccessUser, User: "ana", Role: fsm.Member, Secret: []byte("sixteen bytes ok"), Uses: 1, By: "root",
		CreatedAt: epoch, ExpiresAt: epoch.Add(time.Hour),
	}
	token := fsm.Token{RecoveryEpoch: 1, Index: 42}
	return []fsm.Command{
		&fsm.SetScheduling{Order: fsm.OrderShortest, Packing: ptr(true)},
		&fsm.Promise{Experiment: 7, Nodes: []string{node.ID}, By: epoch, Overdue: true},
		&fsm.Preempt{Token: token, Experiment: 7, Reservation: 2},
		&fsm.Reserve{Nodes: []string{node.ID}, From: epoch, To: epoch.Add(time.Hour), For: "ana", Note: "deadline"},
		&fsm.Unreserve{ID: 2},
		&fsm.SaveReport{ID: 3, Title: ptr("Week 1"), Text: ptr("## Results\n"), Project: ptr("p"), Shared: ptr(true), Seen: 2, Admin: true},
		&fsm.DeleteReport{ID: 3, Undo: true, Admin: true},
		&fsm.SaveView{ID: 3, Name: "Best", Page: "/projects/p", Query: "sort=loss", Project: "p", Seen: 2, Admin: true},
		&fsm.DeleteView{ID: 3, Admin: true},
		&fsm.Found{Cluster: "c", Name: "lab", Node: node},
		&fsm.Submit{Spec: spec, Hold: true},
		&fsm.Group{Submissions: []fsm.Grouped{{By: "bob", Key: "k", Experiment: 3, Assistant: "codex", Submit: fsm.Submit{Spec: fsm.Spec{Project: "p"}, Hold: true}}}},
		&fsm.Assign{Experiment: 7, Node: node.ID, GPUs: []string{"GPU-1"}},
		&fsm.Withdraw{Token: token, Reason: message.Plain("gpu1 was last heard 4 s ago")},
		&fsm.Start{Token: token, Node: node.ID, BootID: "boot"},
		&fsm.Publish{Token: token, Node: node.ID, Seq: 3, Path: "checkpoints/last.pt", Files: 1, Size: 4096, Digest: digestOf("last.pt")},
		&fsm.NewRecoveryEpoch{Node: node.ID},
		&fsm.Adopt{Token: token, Experiment: 7, Number: 2, Node: node.ID, GPUs: []string{"GPU-1"}, Lease: fsm.Duration(5 * time.Minute), BootID: "boot", StartedAt: epoch},
		&fsm.Finish{Token: token, Node: node.ID, Class: fsm.ClassUserError, ExitCode: ptr(1), Message: message.Plain("it failed")},
		&fsm.Cancel{Experiments: []uint64{1, 2}, Reason: message.Plain("no longer wanted")},
		&fsm.Hold{Experiments: []uint64{1}, Reason: message.Plain("wait for data")},
		&fsm.Release{Experiments: []uint64{1}},
		&fsm.Retry{Experiments: []uint64{1}},
		&fsm.Annotate{Experiments: []uint64{1}, Priority: ptr(fsm.Low), Name: ptr("n"), Tags: ptr([]string{"a"}), Notes: ptr("see log")},
		&fsm.Admit{Node: node, Access: "t1"},
		&fsm.Update{Node: node},
		&fsm.Drain{Node: node.ID, On: true},
		&fsm.Remove{Node: node.ID, Off: true},
		&fsm.Grant{Access: access},
		&fsm.Revoke{ID: "t1"},
		&fsm.Excuse{Node: node.ID, Experiments: []uint64{3, 4}},
		&fsm.LeaderEpoch{Node: node.ID},
		&fsm.Expire{Token: token, LeaderEpoch: 40, Silent: fsm.Duration(331 * time.Second)},
		&fsm.Import{
			Node: node.ID, Origin: "cvlab-kit:0a1b", Spec: fsm.Spec{Config: "lr: 0.1\n", Project: "p", Name: "n", Device: fsm.Device{Kind: fsm.DeviceAuto, Count: 1}},
			StartedAt: epoch.Add(-time.Hour), EndedAt: epoch, Class: fsm.ClassUserError, Message: message.Plain("it ended after epoch 2 of 10"),
		},
		&fsm.Measure{Node: node.ID, Runs: []fsm.Measured{{Token: token, Results: someResults()}}},
		&fsm.Move{Experiments: []uint64{3, 4}, To: fsm.Top, Before: 2},
		&fsm.SetRole{User: "bob", Role: fsm.Admin},
		&fsm.DeleteFiles{Experiments: []uint64{1, 2}, Expired: 40},
		&fsm.ReportSizes{Node: node.ID, Runs: []fsm.RunSize{{Token: token, Bytes: 4096}}},
		&fsm.SetKeep{Keep: "2160h0m0s"},
		&fsm.SetReaders{Project: "p", Public: true, Add: []string{"bob"}, Remove: []string{"kim"}, Admin: true},
		&fsm.SetSecret{Secret: fsm.SecretName{User: "ana", Name: "WANDB_API_KEY"}, Copies: []fsm.SealedCopy{{Node: node.ID, Data: []byte("sealed")}}},
		&fsm.ShareSecret{Secret: fsm.SecretName{Project: "p", Name: "WANDB_API_KEY"}, Index: 40, Copies: []fsm.SealedCopy{{Node: node.ID, Data: []byte("sealed")}}},
		&fsm.RemoveSecret{Secret: fsm.SecretName{User: "ana", Name: "WANDB_API_KEY"}},
		&fsm.Upgrade{Version: "v1.2.3", Nodes: []string{node.ID}},
		&fsm.SetClock{},
		&fsm.Mark{},
		&fsm.Subscribe{Subscription: fsm.Subscription{
			ID: "s1", User: "ana", Project: "p", URL: "https://example.org", On: []fsm.Event{fsm.EventLost}, Machines: true, Language: "ko",
			CreatedAt: epoch, Problem: "503", ProblemAt: epoch,
		}},
		&fsm.Unsubscribe{ID: "s1"},
		&fsm.SetDelivery{MailServer: ptr("smtp://mail"), MailFrom: ptr("cvlab@example.org"), Address: ptr("https://lab")},
		&fsm.SealMailPassword{Index: 7, Server: "smtp://me@mail", Copies: []fsm.SealedCopy{{Node: node.ID, Data: []byte("sealed")}}},
		&fsm.BeginNotification{Number: 7},
		&fsm.EndNotification{Number: 7, Problem: "503"},
		&fsm.ReportLost{Node: node.ID, Back: true},
		&fsm.Stage{Token: token, Nodes: []string{node.ID}, Done: true},
		&fsm.ReportIdle{Token: token},
		&fsm.ReportStall{Token: token, Quiet: fsm.Duration(10 * time.Minute), LongestPause: fsm.Duration(time.Minute)},
		&fsm.RecordAccess{Experiment: 7, Rank: 1, Via: fsm.ViaSSH},
		&fsm.ScoreTrial{Token: token, Node: node.ID, Metric: "val_acc", Goal: fsm.Max, FirstCheck: 2, Checks: []fsm.Check{{Step: 2, Best: 0.5}}, Stop: message.Plain("behind")},
		&fsm.ExtendSearch{Sweep: 7, Trials: 8, Priority: fsm.High},
		&fsm.ReportLoad{Node: node.ID, Runs: []fsm.AttemptLoad{{Token: token, GPULoad: fsm.GPULoad{Measured: 60_000, Idle: 1500}}}},
		&fsm.ReportLeft{Token: token, Left: fsm.Left{Node: node.ID, Paths: []string{"/data/out"}, Guessed: []string{"/home/ana"}}},
		&fsm.ReportOutside{Node: node.ID, Used: []fsm.OutsideTime{{Account: "bob", GPUTime: 60_000}}},
		&fsm.SetProject{Name: "p", Metric: ptr("val_acc"), Goal: ptr(fsm.Max), Tags: ptr([]string{"a"}), Notes: ptr("see wiki")},
		&fsm.SetAccounts{Rule: fsm.AccountOfPerson, IDs: &fsm.IDRange{First: 2_100_000_000, Last: 2_100_000_999}, MayGain: ptr(true)},
		&fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{User: "ana"}, GPUs: ptr(int64(4)), Waiting: ptr(int64(200)), Disk: ptr(int64(fsm.Unlimited)), Urgent: ptr(true)}, Unset: []string{fsm.LimitDisk}},
		&fsm.SetPerson{Name: "ana", Account: ptr("kim.ana"), MayGain: ptr(true)},
		&fsm.SetIdentityProvider{Provider: &fsm.IdentityProvider{Issuer: "https://login.uni.example", ClientID: "cvlab", Title: "Uni", Claim: "uid", Address: "https://lab.uni.example", TrustEmail: true, Authorities: "PEM", Admit: []fsm.Admission{{Who: "@uni.example", Role: fsm.Member}}}},
		&fsm.SignIn{Name: "ana", Subject: "https://login.uni.example 17", As: []string{"ana@uni.example"}},
	}
}

func someResults() fsm.Results {
	return fsm.Results{
		Metrics: []fsm.Metric{{Name: "loss", Last: 0.25, Min: 0.125, Max: 1e21}}, Epoch: 3, Epochs: 10, Fraction: 0.25, Tail: "Traceback\nValueError: x\n",
	}
}

// grownCommands have the fields that came later. Their kinds' first goldens stay, since old logs have them.
func grownCommands() map[string]fsm.Command {
	return map[string]fsm.Command{
		"storage":           &fsm.ReportStorage{Node: "NODEIDNODEIDNODEIDNODEIDNO", Problem: fsm.StorageShort, Detail: message.New("storage.runs", "count", 2)},
		"give-up":           &fsm.GiveUp{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Reason: message.Plain("no other GPU suits")},
		"finish-mismatch":   &fsm.Finish{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", Class: fsm.ClassUserError, Mismatch: fsm.MismatchKernels},
		"update-capability": &fsm.Update{Node: fsm.Node{ID: "NODEIDNODEIDNODEIDNODEIDNO", JoinedAt: epoch, GPUs: []fsm.GPU{{UUID: "GPU-1", Capability: "8.6"}}}},
		"register-tree-targets": &fsm.RegisterTree{Node: "NODEIDNODEIDNODEIDNODEIDNO",
			Tree: fsm.TreeInfo{ID: "t", Kind: fsm.TreeEnvironment, Owner: "ana", Platform: fsm.Platform{CUDA: "12.8", Targets: "sm_80 compute_90"}}},
		"submit-terminal": &fsm.Submit{Spec: fsm.Spec{Project: "p", Inputs: []fsm.Input{{Tree: "t", Kind: fsm.TreeDataset, Latest: true}}, Terminal: &fsm.Terminal{
			Node: "NODEIDNODEIDNODEIDNODEIDNO", Directories: []fsm.Directory{{Path: "/data", Only: []string{"raw"}}, {Path: "/w.pt", File: true}}, Borrowed: true,
			Variables: []string{"SEED"}, Shipped: []string{".env"}, Left: []fsm.LeftBehind{{Name: "ckpt.pt", Cause: fsm.LeftOutput}},
		}}},
		"submit-mixed": &fsm.Submit{Spec: fsm.Spec{Project: "p", BuildsOn: []uint64{7}, Terminal: &fsm.Terminal{
			Directories: []fsm.Directory{{Path: "/data", Except: []string{"raw"}, Links: map[string]string{"coco": "/coco"}}},
			Own:         []fsm.OwnData{{Path: "/data", At: "code/data"}},
		}}},
		"finish-written":     &fsm.Finish{Node: "NODEIDNODEIDNODEIDNODEIDNO", Class: fsm.ClassCompleted, Written: []fsm.Written{{Tree: "t", Kept: "dataset-writes-1/data", Files: 2, Removed: true}}},
		"want-scan":          &fsm.WantScan{Batch: 7},
		"report-scan":        &fsm.ReportScan{Batch: 7, Seen: 9, Trees: []fsm.TreeInfo{{ID: "t", Kind: fsm.TreeDataset, Owner: "ana", Lineage: "/data", Path: "/data"}}},
		"report-put-back":    &fsm.ReportPutBack{Experiment: 7, Changed: true, Reason: message.New("terminal.removed")},
		"report-unlisted":    &fsm.ReportUnlisted{Node: "NODEIDNODEIDNODEIDNODEIDNO", Path: "/data/a/1", Directories: []fsm.Directory{{Path: "/data/a"}}, Discard: true},
		"use-latest":         &fsm.UseLatest{Batch: 7, Node: "NODEIDNODEIDNODEIDNODEIDNO"},
		"accounts-shared":    &fsm.SetAccounts{Shared: new(true)},
		"update-account":     &fsm.Update{Node: fsm.Node{ID: "NODEIDNODEIDNODEIDNODEIDNO", JoinedAt: epoch, Account: "adm"}},
		"project-share-code": &fsm.SetProject{Name: "p", ShareCode: new(true)},
		"submit-borrowed":    &fsm.Submit{Spec: fsm.Spec{Command: []string{"true"}, Code: "c", BorrowedCode: true}},
		"transfer":           &fsm.Transfer{From: "ana", To: "bob"},
		"scheduling-outside": &fsm.SetScheduling{AvoidOutside: new(true)},
		"annotate-project":   &fsm.Annotate{Experiments: []uint64{7}, Project: "paper", Admin: true},
		"withhold":           &fsm.Withhold{Experiment: 7, Parts: fsm.Withheld{Output: true, Code: true, AllFiles: true, Files: []uint32{1}}},
		"choose-files":       &fsm.ChooseFiles{Batch: 7, Seen: 9, Files: []fsm.EarlierFile{{Name: "m.pt", Experiment: 3, Path: "best.pt", Attempt: 1}}},
		"submit-deferred":    &fsm.Submit{Spec: fsm.Spec{Project: "p", Files: []fsm.EarlierFile{{Name: "m.pt", Experiment: 3, Deferred: true, BestRun: true, BestCheckpoint: true}}}},
		"delete-checkpoints": &fsm.DeleteCheckpoints{Seen: 9, Attempts: []fsm.AttemptFiles{{Files: []fsm.DeletedFile{{Path: "last.pt", Size: 5, Modified: epoch}}}}},
		"import-finishes":    &fsm.Import{Node: "NODEIDNODEIDNODEIDNODEIDNO", Origin: "export:7-20260101-0a1b2c", StartedAt: epoch, EndedAt: epoch, Finishes: 7},
		"share-retired":      &fsm.ShareSecret{Secret: fsm.SecretName{User: "ana", Name: "KEY", Retired: 9}, Index: 3},
		"import-export": &fsm.Import{Node: "NODEIDNODEIDNODEIDNODEIDNO", Origin: "export:7-20260101-0a1b2c", Spec: fsm.Spec{Project: "p"}, StartedAt: epoch, EndedAt: epoch,
			Class: fsm.ClassUserError, User: "bob", Tags: []string{"keep"}, Notes: "n", ExitCode: new(3)},
		"assign-lease": &fsm.Assign{Experiment: 7, Node: "NODEIDNODEIDNODEIDNODEIDNO", Lease: fsm.Duration(5 * time.Minute)},
		"assign-gang": &fsm.Assign{Experiment: 7, Node: "NODEIDNODEIDNODEIDNODEIDNO", GPUs: []string{"GPU-1"},
			Others: []fsm.Slot{{Node: "NODEIDNODEIDNODEIDNODEIDN2", GPUs: []string{"GPU-2"}}, {Node: "NODEIDNODEIDNODEIDNODEIDN3"}}},
		"remove-silent": &fsm.Remove{Node: "NODEIDNODEIDNODEIDNODEIDN2", Off: true, Silent: fsm.Duration(time.Hour)},
		"expire-gang":   &fsm.Expire{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDN2", LeaderEpoch: 40, Silent: fsm.Duration(331 * time.Second)},
		"start-gang":    &fsm.Start{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", BootID: "boot", Port: 29500},
		"submit-gang":   &fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 4, Nodes: 2}}},
		"withdraw-gang": &fsm.Withdraw{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Reason: message.Plain("gpu2 was last heard 4 s ago"), Node: "NODEIDNODEIDNODEIDNODEIDN2"},
		"measure-sources": &fsm.Measure{Node: "NODEIDNODEIDNODEIDNODEIDNO", Runs: []fsm.Measured{{Results: fsm.Results{
			Metrics: []fsm.Metric{{Name: "acc", Pattern: fsm.Constant}},
			Rows:    []fsm.Row{{Metric: "acc", Goal: fsm.Max, Values: []fsm.Real{0}, Source: fsm.RowSource{Attempt: 1, File: "output", Line: 3, End: 60}}},
		}}}},
		"import-results": &fsm.Import{
			Node: "NODEIDNODEIDNODEIDNODEIDNO", Origin: "cvlab-kit:0a1b", Spec: fsm.Spec{Project: "p"}, StartedAt: epoch, EndedAt: epoch, Class: fsm.ClassCompleted,
			Results: &fsm.Results{Metrics: []fsm.Metric{{Name: "loss", Last: 0.5, Min: 0.25, Max: 1}}, Epoch: 2, Epochs: 2, Fraction: 1},
		},
		"delivery-password": &fsm.SetDelivery{
			MailServer: ptr("smtp://me@mail"), MailPassword: []fsm.SealedCopy{{Node: "NODEIDNODEIDNODEIDNODEIDNO", Data: []byte("sealed")}},
		},
		"submit-search": &fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}, Search: &fsm.Search{
			Method: fsm.SearchTPE, Trials: 20, Seed: ptr(uint64(0)), Metric: "val_acc", Goal: fsm.Max, Stop: fsm.StopHalving, FirstCheck: 2, Factor: 3,
			Ranges: []fsm.Range{{Key: "width", Min: 16, Max: 256, Step: 16, Log: true, Integer: true}, {Key: "amp", Choices: []json.RawMessage{json.RawMessage(`true`)}}},
		}}},
		"submit-chosen": &fsm.Submit{Spec: fsm.Spec{Project: "p", Files: []fsm.EarlierFile{
			{Name: "model.pt", Experiment: 7, Path: "code/best.pt", Reason: message.New("pick.matches", "pattern", "*.pt")},
		}}},
		"submit-script": &fsm.Submit{Spec: fsm.Spec{
			Project: "p", Command: []string{"job.sh"}, Script: "srun train\n", Sbatch: true, Stdin: "yes\n", ActiveEnvironments: []string{"/opt/conda"},
		}},
		"submit-resources": &fsm.Submit{Spec: fsm.Spec{
			Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}, CPUs: 8, Memory: 32 << 30, OnStall: fsm.StallRestart, Like: 17,
		}},
		"update-capacity": &fsm.Update{Node: fsm.Node{
			ID: "NODEIDNODEIDNODEIDNODEIDNO", Name: "gpu1", Capacity: fsm.Resources{CPUs: 64, Memory: 240 << 30},
		}},
		"finish-usage": &fsm.Finish{
			Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", Class: fsm.ClassNeighbor,
			Usage: &fsm.ResourceUsage{CPUTime: 1, PeakMilliCPUs: 2, ShareMilliCPUs: 3, PeakMemory: 4, PeakShm: 5, ShareMemory: 6, ReadBytes: 7, WrittenBytes: 8},
		},
		"assign-point": &fsm.Assign{Experiment: 7, Node: "NODEIDNODEIDNODEIDNODEIDNO", Point: fsm.Point{0.003, 1}},
		"drain-now":    &fsm.Drain{Node: "NODEIDNODEIDNODEIDNODEIDNO", On: true, Now: true},
		"start-restored": &fsm.Start{
			Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", BootID: "boot",
			Restored: &fsm.Restored{Token: fsm.Token{RecoveryEpoch: 1, Index: 17}, At: epoch},
		},
		"submit-copy-within": &fsm.Submit{Spec: fsm.Spec{Project: "p", CopyWithin: new(fsm.Duration(0))}},
		"submit-clean":       &fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}, Resume: fsm.ResumeClean}},
		"start-resumed": &fsm.Start{
			Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", BootID: "boot",
			Resumed: &fsm.Resumed{Token: fsm.Token{RecoveryEpoch: 1, Index: 17}, Seq: 3},
		},
		"grant-spend":        &fsm.Grant{Access: fsm.Access{ID: "s1", Kind: fsm.AccessSession, User: "ana", Role: fsm.Member, Secret: []byte("sixteen bytes ok")}, Spend: "l1", Tidy: true},
		"grant-from":         &fsm.Grant{Access: fsm.Access{ID: "s1", Kind: fsm.AccessSession, User: "ana", Role: fsm.Member, Secret: []byte("sixteen bytes ok"), From: "t1"}},
		"person-subject":     &fsm.SetPerson{Name: "ana", Subject: "https://login.uni.example 17"},
		"measure-again":      &fsm.Measure{Node: "NODEIDNODEIDNODEIDNODEIDNO", Again: true, Runs: []fsm.Measured{{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Results: fsm.Results{Epoch: 1}}}},
		"finish-results":     &fsm.Finish{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", Class: fsm.ClassUserError, Results: ptr(someResults())},
		"annotate-places":    &fsm.Annotate{Experiments: []uint64{1, 2}, Priority: ptr(fsm.Normal), Places: []int64{-1, 33554432}},
		"retry-hold":         &fsm.Retry{Experiments: []uint64{1}, Hold: true, Reason: message.Plain("wait for data")},
		"publish-written":    &fsm.Publish{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", Seq: 3, Path: "checkpoints/last.pt", Files: 1, Size: 4096, Digest: digestOf("last.pt"), Written: epoch},
		"start-anew":         &fsm.Start{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", BootID: "boot", Anew: message.New("job.no_checkpoint_published")},
		"start-kit":          &fsm.Start{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", BootID: "boot", KitCode: "88e8974c0ffee+1a2b3c4d"},
		"update-kit":         &fsm.Update{Node: fsm.Node{ID: "NODEIDNODEIDNODEIDNODEIDNO", Name: "gpu1", Kit: true, KitCode: "88e8974c0ffee"}},
		"submit-rerun":       &fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}, Code: "sha", Rerun: 17}},
		"submit-lease":       &fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}, Lease: "10m0s"}},
		"finish-follows":     &fsm.Finish{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", Class: fsm.ClassUserError, Follows: true},
		"finish-lacks":       &fsm.Finish{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", Class: fsm.ClassPreempted, Lacks: true},
		"finish-load":        &fsm.Finish{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", Class: fsm.ClassCompleted, Load: &fsm.GPULoad{Measured: 60_000, Idle: 1500}},
		"withdraw-stalled":   &fsm.Withdraw{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Reason: message.New("plan.not_started", "node", "gpu1"), Stalled: true},
		"update-seal-key":    &fsm.Update{Node: fsm.Node{ID: "NODEIDNODEIDNODEIDNODEIDNO", Name: "gpu1", SealKey: []byte("key")}},
		"update-marks":       &fsm.Update{Node: fsm.Node{ID: "NODEIDNODEIDNODEIDNODEIDNO", Name: "gpu1", Marks: []string{"board 0a1b2c3d4e5f"}}},
		"submit-environment": &fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}, Environment: "/home/ana/vision"}},
		"submit-image":       &fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}, Image: "pytorch/pytorch"}},
		"move-queue":         &fsm.Move{Experiments: []uint64{3}, To: fsm.Up, Queue: []uint64{4, 3, 1}},
		"assign-share":       &fsm.Assign{Experiment: 7, Node: "NODEIDNODEIDNODEIDNODEIDNO", GPUs: []string{"GPU-1"}, Backfill: fsm.BackfillLimit, Share: 4 << 30},
		"finish-memory":      &fsm.Finish{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Node: "NODEIDNODEIDNODEIDNODEIDNO", Class: fsm.ClassCompleted, Load: &fsm.GPULoad{Memory: 4 << 30}},
		"submit-preemptible": &fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}, Preemptible: true}},
		"move-apart":         &fsm.Move{Experiments: []uint64{3, 4}, To: fsm.Up, Apart: []uint64{1}},
		"project-keep":       &fsm.SetProject{Name: "p", Keep: ptr(fsm.KeepForever)},
		"move-own":           &fsm.Move{Experiments: []uint64{3, 4}, To: fsm.Top, Own: true},
		"submit-notify-on":   &fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}, NotifyOn: []fsm.Event{fsm.EventFailed}, Followed: true}},
		"annotate-tags":      &fsm.Annotate{Experiments: []uint64{1}, AddTags: []string{"a"}, RemoveTags: []string{"b"}, Seen: "0a1b2c3d4e5f6071"},
		"project-tags":       &fsm.SetProject{Name: "p", AddTags: []string{"a"}, RemoveTags: []string{"b"}, Seen: "0a1b2c3d4e5f6071"},
		"submit-interactive": &fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}, Interactive: true, IdleLimit: fsm.Duration(30 * time.Minute)}},
		"update-kit-problem": &fsm.Update{Node: fsm.Node{ID: "NODEIDNODEIDNODEIDNODEIDNO", Name: "gpu1", KitCode: "88e8974c0ffee", KitProblem: message.New("kit.no_main", "dir", "/kit")}},
	}
}

// What a released version wrote must be read for ever, and read as the same. A golden that differs means that old logs
// cannot be applied any more: add a field or a kind instead.
func TestWire(t *testing.T) {
	seen := map[string]bool{}
	commands := grownCommands()
	maps.Copy(commands, treeCommands())
	maps.Copy(commands, slicingCommands())
	maps.Copy(commands, additionCommands())
	maps.Copy(commands, takeoverCommands())
	for _, c := range everyCommand() {
		commands[c.Kind()] = c
	}
	for name, c := range commands {
		seen[name+".json"] = true
		t.Run(name, func(t *testing.T) {
			want := fsm.Entry{By: "ana", At: epoch, Key: "k1", Command: c}
			data := encode(t, want)
			path := filepath.Join("testdata", "wire", name+".json")
			if *update {
				if err := os.WriteFile(path, append(data, '\n'), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			stored, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(string(stored), string(data)+"\n"); diff != "" {
				t.Errorf("Encode writes something else (-stored +now):\n%s", diff)
			}
			got, err := fsm.Decode(stored)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("Decode reads something else (-want +got):\n%s", diff)
			}
		})
	}
	files, err := filepath.Glob("testdata/wire/*.json")
	if err != nil || len(files) != len(seen) {
		t.Fatalf("%d goldens for %d kinds, %v", len(files), len(seen), err)
	}
}

func TestDecodeRefuses(t *testing.T) {
	good := string(encode(t, fsm.Entry{By: "ana", At: epoch, Command: &fsm.Release{Experiments: []uint64{1}}}))
	for _, c := range []struct{ name, data string }{
		{"nothing", ""},
		{"no JSON", "release 1"},
		{"cut off", good[:len(good)-2]},
		{"a kind of a later version", strings.Replace(good, `"release"`, `"preempt"`, 1)},
		{"no kind", strings.Replace(good, `"kind":"release",`, ``, 1)},
		{"an unknown field of the entry", strings.Replace(good, `"by"`, `"gang":2,"by"`, 1)},
		{"an unknown field of the body", strings.Replace(good, `"experiments"`, `"force":true,"experiments"`, 1)},
		{"a field of another type", strings.Replace(good, `[1]`, `"1"`, 1)},
		{"no body", strings.Replace(good, `,"body":{"experiments":[1]}`, ``, 1)},
		{"two entries", good + good},
		{"junk behind", good + "}"},
		{"a priority nobody knows", `{"kind":"annotate","at":"2026-03-01T12:00:00Z","body":{"experiments":[1],"priority":"asap"}}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.data == good {
				t.Fatal("the case changes nothing")
			}
			if e, err := fsm.Decode([]byte(c.data)); !errors.Is(err, fsm.ErrUnknownCommand) {
				t.Errorf("Decode(%s) = %+v, %v", c.data, e, err)
			}
			l := foundedLab(t)
			before, index := digest(l.state), l.state.Index()
			if _, err := l.state.Apply(index+1, []byte(c.data)); !errors.Is(err, fsm.ErrUnknownCommand) {
				t.Errorf("Apply(%s): %v", c.data, err)
			}
			if digest(l.state) != before || l.state.Index() != index {
				t.Error("it left a trace")
			}
		})
	}
}

func TestEncodeLimits(t *testing.T) {
	if _, err := fsm.Encode(fsm.Entry{Key: strings.Repeat("k", fsm.MaxKey+1), Command: &fsm.Release{}}); err == nil {
		t.Error("a key that is too long is encoded")
	}
	if _, err := fsm.Encode(fsm.Entry{Command: &fsm.Submit{Spec: fsm.Spec{Config: strings.Repeat("c", fsm.MaxEntry)}}}); err == nil {
		t.Error("an entry that is too large is encoded")
	}
}

func TestToken(t *testing.T) {
	for _, bad := range []string{"", "1", "-", "1-", "-1", "01-2", "1-02", "+1-2", "1-2-3", "a-b", " 1-2", "1-18446744073709551616"} {
		if got, err := fsm.ParseToken(bad); err == nil {
			t.Errorf("ParseToken(%q) = %v", bad, got)
		}
	}
	want := fsm.Token{RecoveryEpoch: 1, Index: 42}
	if got, err := fsm.ParseToken("1-42"); err != nil || got != want || got.String() != "1-42" {
		t.Errorf("ParseToken(1-42) = %v, %v", got, err)
	}
	if !want.Less(fsm.Token{RecoveryEpoch: 2}) || !want.Less(fsm.Token{RecoveryEpoch: 1, Index: 43}) || want.Less(want) {
		t.Error("tokens are ordered by epoch, then by index")
	}
}

func TestPriority(t *testing.T) {
	for _, p := range []fsm.Priority{fsm.Low, fsm.Normal, fsm.High, fsm.Urgent} {
		if got, err := fsm.ParsePriority(p.String()); err != nil || got != p {
			t.Errorf("ParsePriority(%s) = %v, %v", p, got, err)
		}
	}
	if got, err := fsm.ParsePriority(""); err != nil || got != fsm.Normal {
		t.Errorf(`ParsePriority("") = %v, %v`, got, err)
	}
}

// The grid is walked as cvlab-kit walks it: the last key turns fastest.
func TestParams(t *testing.T) {
	s := fsm.Spec{Axes: []fsm.Axis{
		{Key: "lr", Values: []json.RawMessage{[]byte("1"), []byte("2")}},
		{Key: "seed", Values: []json.RawMessage{[]byte("7"), []byte("8"), []byte("9")}},
	}}
	var got []string
	for i := range s.Count() {
		var words []string
		for _, p := range s.Params(i) {
			words = append(words, p.Key+"="+string(p.Value))
		}
		got = append(got, strings.Join(words, " "))
	}
	want := []string{"lr=1 seed=7", "lr=1 seed=8", "lr=1 seed=9", "lr=2 seed=7", "lr=2 seed=8", "lr=2 seed=9"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
