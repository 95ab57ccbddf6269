package fsm

import (
	"reflect"
	"sync"
)

// commandKind is a type of command and the first state version that accepts it.
type commandKind struct {
	zero  Command
	since int
}

// commandKinds returns every type of command, by its name in the log.
var commandKinds = sync.OnceValue(func() map[string]commandKind {
	all := []commandKind{
		{new(Found), Oldest},
		{new(Submit), Oldest},
		{new(Assign), Oldest},
		{new(Withdraw), Oldest},
		{new(Start), Oldest},
		{new(Publish), Oldest},
		{new(Finish), Oldest},
		{new(Cancel), Oldest},
		{new(Hold), Oldest},
		{new(Release), Oldest},
		{new(Retry), Oldest},
		{new(Annotate), Oldest},
		{new(Admit), Oldest},
		{new(Update), Oldest},
		{new(Drain), Oldest},
		{new(Remove), Oldest},
		{new(Grant), Oldest},
		{new(Revoke), Oldest},
		{new(LeaderEpoch), Oldest},
		{new(Expire), Oldest},
		{new(NewRecoveryEpoch), Oldest},
		{new(Adopt), Oldest},
		{new(Import), Oldest},
		{new(Measure), Oldest},
		{new(Move), Oldest},
		{new(SetProject), Oldest},
		{new(SetRole), Oldest},
		{new(Raise), Oldest},
		{new(Upgrade), Version2},
		{new(Excuse), Version3},
		{new(SetClock), Version4},
		{new(SetSecret), Version5},
		{new(ShareSecret), Version5},
		{new(RemoveSecret), Version5},
		{new(SetAccounts), Version5},
		{new(SetPerson), Version5},
		{new(Subscribe), Version5},
		{new(Unsubscribe), Version5},
		{new(SetDelivery), Version5},
		{new(BeginNotification), Version5},
		{new(EndNotification), Version5},
		{new(ReportLost), Version5},
		{new(ReportIdle), Version5},
		{new(SetIdentityProvider), Version6},
		{new(SignIn), Version6},
		{new(SetLimit), Version6},
		{new(DeleteFiles), Version6},
		{new(ReportSizes), Version6},
		{new(SetKeep), Version6},
		{new(ReportLoad), Version6},
		{new(SetReaders), Version7},
		{new(SetScheduling), Version7},
		{new(Promise), Version7},
		{new(Preempt), Version7},
		{new(Reserve), Version7},
		{new(Unreserve), Version7},
		{new(SealMailPassword), Version7},
		{new(ScoreTrial), Version8},
		{new(SaveReport), Version8},
		{new(DeleteReport), Version8},
		{new(SaveView), Version8},
		{new(DeleteView), Version8},
		{new(Group), Version9},
		{new(ExtendSearch), Version17},
		{new(Mark), Version17},
		{new(RequestPause), Version17},
		{new(WithdrawPause), Version17},
		{new(ConfirmPause), Version17},
		{new(ReportResume), Version17},
		{new(ForgetResume), Version17},
		{new(ReportStall), Version17},
		{new(RecordAccess), Version17},
		{new(RegisterTree), Version17},
		{new(WantTree), Version17},
		{new(CompleteTree), Version17},
		{new(FailTree), Version17},
		{new(DropTree), Version17},
		{new(CollectTrees), Version17},
		{new(AddDataset), Version17},
		{new(UpdateDataset), Version17},
		{new(ShareDataset), Version17},
		{new(PinDataset), Version17},
		{new(RemoveDataset), Version17},
		{new(GiveUp), Version18},
		{new(Observe), Version18},
		{new(CopyKit), Version18},
		{new(Stage), Version18},
		{new(ReportStorage), Version18},
		{new(Transfer), Version18},
		{new(ReportOutside), Version18},
		{new(ReportLeft), Version19},
		{new(Withhold), Version19},
		{new(ChooseFiles), Version19},
		{new(DeleteCheckpoints), Version19},
		{new(WantScan), Version20},
		{new(ReportScan), Version20},
		{new(ReportPutBack), Version20},
		{new(UseLatest), Version20},
		{new(ReportUnlisted), Version20},
	}
	byName := make(map[string]commandKind, len(all))
	for _, k := range all {
		byName[k.zero.Kind()] = k
	}
	return byName
})

// newCommand returns an empty command of a kind, or nil if the kind is unknown.
func newCommand(kind string) Command {
	k, ok := commandKinds()[kind]
	if !ok {
		return nil
	}
	return reflect.New(reflect.TypeOf(k.zero).Elem()).Interface().(Command)
}
