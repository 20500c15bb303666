package admin

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"tidemark/internal/java/textfile"
	"tidemark/internal/security/secretfile"
)

const tokenKey = "tidemark.admin.token.file"

// checkTokenFile returns an error if the token file is unusable, which fails startup.
func (p *Port) checkTokenFile() error {
	path := p.o.TokenFile
	if path == "" {
		return nil
	}
	if _, err := readToken(path); err != nil {
		return fmt.Errorf("%s=%s: %w", tokenKey, path, err)
	}
	p.o.WarnIfExposed(path)
	return nil
}

// hidesNames reports whether nobody may read the names of topics, groups and users. ACLs restrict who sees them, and
// without a token the port cannot tell an operator from anyone else.
func (p *Port) hidesNames() bool { return p.o.UsesACLs && p.o.TokenFile == "" }

func (p *Port) warnOfMissingToken() {
	const onlyTotals = "the admin port serves only health checks and totals, because there is an authorizer but no " +
		"token: set a token for tidemark why and for the metrics of each topic and group, such as consumer lag"
	switch {
	case p.hidesNames() && isLoopback(p.address): // the default address, which may well be unused
		p.o.Logger.Info(onlyTotals, "config", tokenKey)
	case p.hidesNames():
		p.o.Logger.Warn(onlyTotals, "config", tokenKey)
	case !isLoopback(p.address) && p.o.TokenFile == "":
		p.o.Logger.Warn("other machines can read /metrics, which lists topics and groups: set a token to restrict it",
			"config", tokenKey, "address", p.Address())
	}
}

func readToken(path string) (string, error) {
	data, err := secretfile.Read(path)
	if err != nil {
		return "", err
	}
	text, err := textfile.Decode(data)
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(text)
	if token == "" || strings.Contains(token, "\n") {
		return "", errors.New("the file must hold one line with the token; openssl rand -hex 32 prints a good one")
	}
	return token, nil
}

// withToken makes a handler require the bearer token, if one is configured. Each request reads the file, so that the
// token can be replaced while the broker runs.
func (p *Port) withToken(page http.HandlerFunc) http.HandlerFunc {
	path := p.o.TokenFile
	if path == "" {
		return page
	}
	return func(w http.ResponseWriter, r *http.Request) {
		switch token, err := readToken(path); {
		case err != nil:
			http.Error(w, "the broker cannot read a token from "+tokenKey, http.StatusServiceUnavailable)
		case !p.hasToken(r, token):
			w.Header().Set("WWW-Authenticate", `Bearer realm="tidemark"`)
			http.Error(w, "send the token from "+tokenKey+" as Authorization: Bearer TOKEN", http.StatusUnauthorized)
		default:
			page(w, r)
		}
	}
}

// mayReadNames reports whether a public endpoint may reveal topic and directory names to this client.
func (p *Port) mayReadNames(r *http.Request) bool {
	if lacksTLS(r) || p.hidesNames() {
		return false
	}
	path := p.o.TokenFile
	if path == "" {
		return true
	}
	token, err := readToken(path)
	return err == nil && p.hasToken(r, token)
}

// hasToken reports whether a request carries the bearer token. Wrong credentials cause an audit log entry.
func (p *Port) hasToken(r *http.Request, token string) bool {
	scheme, given, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if strings.EqualFold(scheme, "Bearer") && sameToken(given, token) {
		return true
	}
	// A browser that is logged in to the web UI sends the correct token as its password, which is not a failed login.
	if _, password, _ := r.BasicAuth(); scheme != "" && !sameToken(password, token) {
		p.auditWrongToken(r)
	}
	return false
}

func (p *Port) auditWrongToken(r *http.Request) {
	p.o.Audit.LoginRejected(visitor(r), "wrong admin token")
}

// sameToken compares hashes, so that timing reveals neither the token nor its length.
func sameToken(given, token string) bool {
	got, want := sha256.Sum256([]byte(strings.TrimSpace(given))), sha256.Sum256([]byte(token))
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1
}
