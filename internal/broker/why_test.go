package broker

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"tidemark/vfs"
)

func TestWhyWithoutATokenAnswersOnlyThisMachine(t *testing.T) {
	b, err := Start(t.Context(), Options{FS: vfs.NewMem(), Properties: map[string]string{
		"log.dirs": "/data", "listeners": "PLAINTEXT://127.0.0.1:0", adminKey: ""}})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		peer, query string
		status      int
	}{
		{"127.0.0.1:1", "", http.StatusOK}, {"192.0.2.1:1", "", http.StatusForbidden},
		{"[::1]:1", "for=soon", http.StatusBadRequest}, {"[::1]:1", "group=typo", http.StatusNotFound},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/why?"+c.query, nil)
		r.RemoteAddr = c.peer
		if b.answerWhy(w, r); w.Code != c.status {
			t.Errorf("%+v: %d %s", c, w.Code, w.Body)
		}
	}
	if err := b.Stop(t.Context()); err != nil {
		t.Error(err)
	}
}
