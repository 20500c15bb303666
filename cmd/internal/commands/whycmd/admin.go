package whycmd

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
	"unicode"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/java/textfile"
	"tidemark/internal/observe/why"
	"tidemark/internal/security/keystore"
)

// Without a scheme in --admin, the command detects TLS before it sends the token, but only https:// prevents a
// downgrade.

// adminPort is the admin port of a running broker.
type adminPort struct {
	address, tokenFile string
	settings           func() (cli.Properties, error) // called only if the port uses TLS
}

const maxReportBytes = 64 << 20

func (p adminPort) fetchReport(ctx context.Context, q why.Question) (*why.Report, error) {
	request, err := p.request(ctx, q)
	if err != nil {
		return nil, err
	}
	if !strings.Contains(p.address, "://") {
		if request.URL.Scheme, err = p.detectScheme(request); err != nil {
			return nil, err
		}
	}
	host := request.URL.Host
	response, err := p.send(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, statusError(host, response)
	}
	report := new(why.Report)
	if err := json.NewDecoder(io.LimitReader(response.Body, maxReportBytes)).Decode(report); err != nil ||
		report.Type != "summary" {
		return nil, fmt.Errorf("%s sent no report: check that it is the broker's tidemark.admin.listener", host)
	}
	return report, nil
}

// defaultTokenFile returns the file in [cli.TokenVariable], unless the port may belong to another cluster: it must be
// on this machine, or on a host in one of the client files.
func (p adminPort) defaultTokenFile(env *cli.Env, files ...cli.HTTPSConfig) (string, error) {
	name := os.Getenv(cli.TokenVariable)
	port, err := p.url()
	if err != nil || name == "" || cli.IsLocalhost(port.Hostname()) {
		return name, err
	}
	for _, file := range files {
		if listed, err := file.ListsHost(port.Hostname()); err != nil || listed {
			return name, err
		}
	}
	env.Advise("%s is not used, because %s is neither localhost nor a bootstrap host in --command-config or %s; to use "+
		"it anyway, pass --token-file %s", cli.TokenVariable, port.Hostname(), cli.ConfigVariable, name)
	return "", nil
}

// detectScheme finds out whether the port requires TLS, without sending the token.
func (p adminPort) detectScheme(request *http.Request) (string, error) {
	probe := request.Clone(request.Context())
	probe.Method, probe.Header, probe.URL.RawQuery = http.MethodOptions, http.Header{}, ""
	response, err := p.send(probe)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusUpgradeRequired {
		return "https", nil
	}
	return "http", nil
}

func (p adminPort) send(request *http.Request) (*http.Response, error) {
	transport := &http.Transport{DisableKeepAlives: true}
	if request.URL.Scheme == "https" {
		settings, err := p.settings()
		if err != nil {
			return nil, err
		}
		stores, err := cli.LoadTLS(settings)
		if err != nil {
			return nil, fmt.Errorf("--command-config: %w", cli.AsFailure(err).WithCauses())
		}
		transport.TLSClientConfig = stores.ForHost(request.URL.Hostname())
	}
	// Send the token only to the given address, never to a proxy or a redirect target.
	client := http.Client{Timeout: time.Minute, Transport: transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := client.Do(request)
	if err != nil {
		return nil, adminConnectionError(request.URL.Host, err)
	}
	return response, nil
}

func adminConnectionError(host string, err error) error {
	if failure, ok := errors.AsType[*url.Error](err); ok {
		err = failure.Err
	}
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("cannot verify the admin port at %s (%w): --command-config needs a truststore with the CA, "+
			"and --admin a host that is in the certificate", host, rejected.Err)
	}
	if alert := keystore.PeerAlert(err); alert != nil {
		return fmt.Errorf("the admin port at %s rejected the TLS handshake (%w): check the keystore and the other ssl.* "+
			"settings in --command-config", host, alert)
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return fmt.Errorf("the admin port at %s does not use TLS: remove https:// from --admin, or add it to the "+
			"broker's tidemark.admin.listener", host)
	}
	return fmt.Errorf("cannot reach the admin port at %s (%w): specify the broker's tidemark.admin.listener "+
		"with --admin, connect as a client with --bootstrap-server, or read its files with tidemark why DIR", host, err)
}

func (p adminPort) url() (*url.URL, error) {
	base := strings.TrimSuffix(p.address, "/")
	if !strings.Contains(base, "://") {
		base = "http://" + base
	}
	port, err := url.Parse(base)
	if err != nil || port.Host == "" {
		return nil, errors.New("--admin: specify HOST:PORT or a URL")
	}
	return port, nil
}

func (p adminPort) request(ctx context.Context, q why.Question) (*http.Request, error) {
	port, err := p.url()
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, port.String()+"/why?"+q.Query(), nil)
	if err != nil {
		return nil, err
	}
	if p.tokenFile == "" {
		return request, nil
	}
	token, err := textfile.Read(p.tokenFile)
	if err != nil {
		return nil, fmt.Errorf("--token-file: %w", err)
	}
	if token = strings.TrimSpace(token); token == "" || strings.ContainsFunc(token, unicode.IsControl) {
		return nil, fmt.Errorf("--token-file %s: the file must contain one line with the token", p.tokenFile)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	return request, nil
}

func statusError(host string, response *http.Response) error {
	if response.StatusCode == http.StatusUnauthorized {
		if response.Request.Header.Get("Authorization") != "" {
			return fmt.Errorf("%s rejected the admin token: --token-file or %s must name the broker's "+
				"tidemark.admin.token.file", host, cli.TokenVariable)
		}
		return fmt.Errorf("%s requires an admin token: pass the broker's tidemark.admin.token.file as --token-file", host)
	}
	text, _ := io.ReadAll(io.LimitReader(response.Body, 500)) // the status alone is enough
	return fmt.Errorf("%s responded with status %d: %s", host, response.StatusCode,
		strings.Join(strings.FieldsFunc(string(text), unicode.IsControl), " "))
}
