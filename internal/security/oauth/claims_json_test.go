package oauth

import (
	"encoding/base64"
	"testing"
)

func TestClaimsMustBeOneValidJSONObject(t *testing.T) {
	for text, want := range map[string]bool{`{"sub":"a","n":{"b":[1]}}`: true, `{"sub":"a",}`: false, `null`: false,
		`{"sub":"a","sub":"b"}`: false, `{"sub":"a","\u0073ub":"b"}`: false, `{"n":{"b":1,"b":2}}`: false, `{}{}`: false} {
		if got := new(jsonObject).decode(base64.RawURLEncoding.EncodeToString([]byte(text))); got != want {
			t.Errorf("%s: got %t", text, got)
		}
	}
}
