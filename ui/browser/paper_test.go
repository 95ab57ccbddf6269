//go:build full

package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestATableForAPaper(t *testing.T) {
	x := study(t).openAs("minji", fsm.Member, "/projects/vit-small")
	x.click("footer button", "Table")
	x.read("Values at the step with the highest val_acc.", "dialog")
	x.read("unfinished", "dialog tbody")
	x.see("dialog tbody strong")
	x.read(`\toprule`, "dialog pre")
	x.until(`document.querySelectorAll("dialog tbody tr").length === 6`)
	x.picture("paper-table")
	x.accessible()

	x.click("dialog label", "wd")
	x.read("Rows also average over wd", "dialog .report-block")
	x.until(`document.querySelectorAll("dialog tbody tr").length === 3`)
	x.click("dialog [name=percent]")
	x.read(`val\_acc (\%)`, "dialog pre")

	x.goTo("/reports/new")
	x.click("textarea")
	x.write("```table\rproject: vit-small\rby: lr\r```\r")
	x.read("val_acc ↑", ".report-text thead")
	x.read("±", ".report-text tbody strong")
}
