package fsm

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// notZero sets a value of any type that a record has.
func notZero(t *testing.T, v reflect.Value) {
	switch p := v.Addr().Interface().(type) {
	case *time.Time:
		*p = time.Date(2026, 3, 1, 12, 0, 0, 7, time.UTC)
		return
	case *message.Message:
		*p = message.New("state.held_by", "user", "ana")
		return
	}
	switch {
	case v.CanInt():
		v.SetInt(-1 << 40)
	case v.CanUint():
		v.SetUint(1<<32 - 1)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("a b")
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		notZero(t, v.Elem())
	case v.CanFloat():
		v.SetFloat(0.5)
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), reflect.Zero(v.Type().Elem()))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		notZero(t, v.Index(0))
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			notZero(t, field)
		}
	default:
		t.Fatalf("this test cannot fill a %s", v.Type())
	}
}

func wantUnpacked(t *testing.T, a *Attempt) (packed bool) {
	t.Helper()
	want := *a
	stored := pack(a)
	if got := stored.unpack(a.Token); !reflect.DeepEqual(*got, want) || !reflect.DeepEqual(*a, want) {
		t.Errorf("got  %+v\nwant %+v", *got, want)
	}
	_, packed = stored.(*packedAttempt)
	return packed
}

func TestEveryFieldOfAnEndedAttemptComesBack(t *testing.T) {
	rare := []string{"Gang", "Port", "StoppedBy", "Resumed", "ResumedAt", "Anew", "Preempting", "Pace", "Lacks", "Adopted"}
	for field := range reflect.TypeFor[Attempt]().Fields() {
		t.Run(field.Name, func(t *testing.T) {
			a := &Attempt{}
			notZero(t, reflect.ValueOf(a).Elem().FieldByIndex(field.Index))
			a.State = AttemptEnded
			if packed := wantUnpacked(t, a); packed == slices.Contains(rare, field.Name) {
				t.Errorf("packed: %v; a field that most attempts have belongs into packedAttempt, another one into the list of rare ones", packed)
			}
		})
	}
}

func TestOddValuesOfAnEndedAttemptComeBack(t *testing.T) {
	for _, a := range []Attempt{
		{GPUs: []string{""}}, {GPUs: []string{"a\nb"}}, {RunAs: &RunAs{}}, {ExitCode: new(0)},
		{EndedAt: time.Unix(0, 0).UTC()}, {EndedAt: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}, {EndedAt: time.Unix(5, 0).In(time.FixedZone("", 9*3600))},
	} {
		a.State = AttemptEnded
		wantUnpacked(t, &a)
	}
}

func TestFilesDeletedOfPackedAndWholeAttempts(t *testing.T) {
	v := View{tables: newTables()}
	for i, a := range []Attempt{{}, {FilesDeleted: true}, {Adopted: true}, {Adopted: true, FilesDeleted: true}} {
		a.Token, a.State = Token{1, uint64(i)}, AttemptEnded
		if v.attempts.set(new(edit), &a); v.FilesDeleted(a.Token) != a.FilesDeleted {
			t.Errorf("wrong for %+v", a)
		}
	}
	if v.FilesDeleted(Token{2, 1}) {
		t.Error("the files of an unknown attempt are deleted")
	}
}
