package message

import "testing"

func FuzzSimpleMessagesAreReadLikeOthers(f *testing.F) {
	for _, simple := range []string{`{"code":"a.b"}`, `{"code":"a.b","args":{"n":10,"user":"a,na}"}}`, `{"code":"a.b","args":{"why":{"code":"c","args":{"ids":[1,20]}}}}`} {
		if _, is := readSimple(simple); !is {
			f.Errorf("%s is read the slow way", simple)
		}
		f.Add(simple)
	}
	for _, args := range []string{`{}`, `{"b":1,"a":2}`, `{"a":1,"a":2}`, `{"a":01}`, `{"a":1.5}`, `{"a":"<"}`, `{"a":1,}`, `{"a":1}}`, `{"a": 1}`, `{"a":[1,]}`, `{"a":[1}}`, `{"a":[]}`, `{"a":{"b"}}`, `{"a":{"b":1,"a":2}}`, `{"":1}`} {
		f.Add(`{"code":"a.b","args":` + args + `}`)
	}
	f.Fuzz(func(t *testing.T, text string) {
		simple, is := readSimple(text)
		if !is {
			return
		}
		var general Message
		if err := general.UnmarshalJSON([]byte("{ " + text[1:])); err != nil || general != simple { // with a space it is not simple
			t.Errorf("%s is read as %#v, else as %#v, %v", text, simple, general, err)
		}
	})
}
