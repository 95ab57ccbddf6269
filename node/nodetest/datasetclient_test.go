//go:build full

package nodetest_test

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func (c calls) datasets(lab *nodetest.Lab, x *client.Client) {
	const name = "고양이+1"
	ctx := c.t.Context()
	other := lab.Nodes[1]
	dir := c.t.TempDir()
	write := func(text string) {
		if err := os.WriteFile(filepath.Join(dir, oddFile), []byte(text), 0o644); err != nil {
			c.t.Fatal(err)
		}
	}
	write("a,b\n")
	scan, err := x.AddDataset(ctx, api.DatasetRequest{Name: name, Path: dir, Node: other.Name()})
	c.check("AddDataset", scan, err, scan.Node == other.Name() && scan.Path == dir)
	scan, err = x.AwaitScan(ctx, scan, nil)
	c.check("AwaitScan", scan, err, scan.Dataset == "boss/"+name && scan.Version == 1 && scan.Files == 1)
	scan, err = x.CancelScan(ctx, scan.ID)
	c.check("CancelScan", scan, err, scan.State == api.ScanDone)
	scan, err = x.Scan(ctx, scan.ID)
	c.check("Scan", scan, err, len(scan.Trees) == 1 && scan.Trees[0].Bytes == 4)

	write("a,b\n1,2\n")
	if scan, err = x.UpdateDataset(ctx, name, api.DatasetUpdate{}); err == nil {
		scan, err = x.AwaitScan(ctx, scan, nil)
	}
	c.check("UpdateDataset", scan, err, scan.Version == 2 && !scan.Unchanged)
	list, err := x.Datasets(ctx)
	c.check("Datasets", list, err, len(list.Datasets) == 1 && len(list.Machines) == 2 && list.Machines[0].Limit > 0)
	d, err := x.Dataset(ctx, "boss/"+name)
	c.check("Dataset", d, err, d.Ref == name && len(d.Versions) == 1 && d.Versions[0].Bytes == 8)
	d, err = x.ShareDataset(ctx, name, api.DatasetSharing{Add: []string{oddProject}})
	c.check("ShareDataset", d, err, len(d.Projects) == 1 && d.Projects[0] == oddProject)
	d, err = x.PinDataset(ctx, name, api.DatasetCopies{})
	c.check("PinDataset", d, err, err == nil && d.Versions[0].Holders[0].Pinned)
	d, err = x.UnpinDataset(ctx, name, api.DatasetCopies{})
	c.check("UnpinDataset", d, err, err == nil && !d.Versions[0].Holders[0].Pinned)
	d, err = x.SyncDataset(ctx, name, api.DatasetCopies{})
	c.check("SyncDataset", d, err, err == nil && len(d.Versions[0].Holders) == 2)
	removed, err := x.RemoveDataset(ctx, name)
	c.check("RemoveDataset", removed, err, strings.Contains(removed.Message, "untouched"))

	// The tests of cmd/cvlab snapshot real environments.
	if scan, err = x.SnapshotEnvironment(ctx, api.SnapshotRequest{Path: filepath.Join(dir, "venv")}); err == nil {
		_, err = x.AwaitScan(ctx, scan, nil)
	}
	c.refused("SnapshotEnvironment", err, "venv does not exist")
}
