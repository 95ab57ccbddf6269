package metrics

import "testing"

// The metrics of a long table, as pandas' melt writes it, are separate series.
func TestLongTable(t *testing.T) {
	checkPlaced(t, "history.csv", "epoch,split,metric,value\n1,train,acc,0.9\n1,val,acc,0.6\n1,val,loss,2\n2,val,acc,0.7\n", `
train/acc: 1@1=0.9
val/acc: 1@1=0.6 2@2=0.7
val/loss: 1@1=2`, nil)
	checkPlaced(t, "history.csv", "step,variable,value\r\n1,loss,2\r\n2,loss,1\r\n1,val_acc,0.5\r\n2,val_acc,0.6\r\n", `
loss: 1=2 2=1
val_acc: 1=0.5 2=0.6`, nil)
}
