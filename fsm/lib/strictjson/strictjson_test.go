package strictjson

import "testing"

func TestUnmarshal(t *testing.T) {
	type value struct{ A int }
	var v value
	if err := Unmarshal([]byte(" {\"A\":1}\n"), &v); err != nil || v.A != 1 {
		t.Errorf("got %+v, %v", v, err)
	}
	for _, bad := range []string{``, `{"A":1`, `{"B":1}`, `{"A":"1"}`, `{"A":1}{}`, `{"A":1}]`, `{"A":1}}`, `{"A":1} x`} {
		if Unmarshal([]byte(bad), new(value)) == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}
