package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"tidemark/internal/base/network"
	"tidemark/internal/java/properties"
	"tidemark/internal/storage/tier"
)

const howToSetKeys = "set storage.aws.access.key.id and storage.aws.secret.access.key, or AWS_ACCESS_KEY_ID and " +
	"AWS_SECRET_ACCESS_KEY"

func newKeyring(s tier.S3, region string) (*keyring, error) {
	fixed := func(origin string) (*keyring, error) {
		k := keys{credentials.Value{AccessKeyID: string(s.AccessKeyID), SecretAccessKey: string(s.SecretAccessKey),
			SessionToken: string(s.SessionToken)}, origin}
		return &keyring{local: func() (keys, error) { return k, nil }}, nil
	}
	switch {
	case s.AccessKeyID != "":
		return fixed("storage.aws.access.key.id and storage.aws.secret.access.key")
	case s.CredentialsFile != "":
		file := &keyFile{path: s.CredentialsFile}
		_, err := file.read()
		return &keyring{local: file.read}, err
	case s.CredentialSource == tier.Anonymous:
		return fixed("storage.aws.credentials.provider.class")
	}
	sources := sourcesOf(s.Network, s.CredentialSource, region)
	if len(sources) == 0 {
		return nil, fmt.Errorf("storage.aws.credentials.provider.class asks for %s, but the AWS_ variables do not set that "+
			"up, or specify another role: correct them, or remove the key", s.CredentialSource)
	}
	return &keyring{sources: sources, advice: howToSetKeys}, nil
}

// keyFile is the file of storage.aws.credentials.file. It is read for each request, which is cheap compared with the
// request.
type keyFile struct {
	path string
	last atomic.Pointer[keys]
}

// read returns the credentials in the file. While the file is being replaced, it returns the last complete ones.
func (f *keyFile) read() (keys, error) {
	k := keys{origin: "storage.aws.credentials.file"}
	data, err := os.ReadFile(f.path)
	entries, _ := properties.ParseSaved(data) // a file that cannot be parsed lacks the keys
	for _, e := range entries {
		for ending, field := range map[string]*string{"aws.access.key.id": &k.AccessKeyID,
			"aws.secret.access.key": &k.SecretAccessKey, "aws.session.token": &k.SessionToken} {
			if strings.HasSuffix(e.Key, ending) {
				*field = strings.TrimSpace(e.Value)
			}
		}
	}
	if k.AccessKeyID != "" && k.SecretAccessKey != "" {
		f.last.Store(&k)
		return k, nil
	}
	if last := f.last.Load(); last != nil {
		return *last, nil
	}
	return keys{}, fmt.Errorf("storage.aws.credentials.file: %w",
		cmp.Or(err, fmt.Errorf("%s must set aws.access.key.id and aws.secret.access.key", f.path)))
}

// source is a place that may have credentials.
type source struct {
	name  tier.CredentialSource
	fetch func() (credentials.Value, error)
}

var errNotSetUp = errors.New("not set up")

// sourcesOf returns the sources that the environment offers, in the order of the AWS SDK for Java. It does not query
// them.
func sourcesOf(nw network.Network, wanted tier.CredentialSource, region string) []source {
	var sources []source
	if v, _ := new(credentials.EnvAWS).RetrieveWithCredContext(nil); !v.SignerType.IsAnonymous() {
		sources = append(sources, source{tier.FromEnvironment, func() (credentials.Value, error) { return v, nil }})
	}
	profile := profileSource(nw, os.Getenv("AWS_PROFILE"))
	endpoint := "" // minio-go's default for the kind of role
	role := source{fetch: func() (credentials.Value, error) { return fetchWith(nw, &credentials.IAM{Endpoint: endpoint}) }}
	// minio-go chooses among the three roles by the same variables, in this order.
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		role.name = tier.FromWebIdentity
		region = cmp.Or(os.Getenv("AWS_REGION"), region)
		endpoint = cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), "https://sts."+region+"."+amazonDomain(region))
		sources = append(sources, role, profile)
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		role.name = tier.FromContainer
		sources = append(sources, profile, role)
	case strings.EqualFold(strings.TrimSpace(os.Getenv("AWS_EC2_METADATA_DISABLED")), "true"): // minio-go ignores it
		sources = append(sources, profile)
	default:
		role.name = tier.FromInstance
		endpoint = strings.TrimRight(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/") // minio-go appends a path
		sources = append(sources, profile, role)
	}
	return slices.DeleteFunc(sources, func(s source) bool { return wanted != tier.AnySource && s.name != wanted })
}

// fetchWith uses a short connect timeout, because the instance metadata service is unreachable outside a cloud.
func fetchWith(nw network.Network, provider credentials.Provider) (credentials.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), defaultAttemptTimeout)
	defer cancel()
	transport := &http.Transport{DialContext: network.Dialer(nw, 2*time.Second), DisableKeepAlives: true,
		Proxy: func(r *http.Request) (*url.URL, error) {
			if r.URL.Scheme == "http" { // instance and container credentials come from a local endpoint
				return nil, nil
			}
			return http.ProxyFromEnvironment(r)
		}}
	return provider.RetrieveWithCredContext(&credentials.CredContext{Client: &http.Client{Transport: transport},
		Context: ctx})
}

// shownProfileErrors lists the prefixes of errors that are safe to show, because they do not quote the AWS files.
var shownProfileErrors = []string{"profile ", "section ", "open ", "exec", "exit status", "cached SSO",
	"reading cached SSO", "fetching SSO"}

// IgnoredRole returns a warning if the credentials come from a profile that assumes a role. minio-go ignores role_arn,
// so requests are sent under another identity: that of the profile's own keys, or of the next source.
func IgnoredRole(s tier.S3) error {
	if k, err := newKeyring(s, s.Region); err == nil && len(k.sources) > 0 && k.sources[0].name == tier.FromProfile {
		return checkProfileRole(os.Getenv("AWS_PROFILE"))
	}
	return nil
}

func checkProfileRole(name string) error {
	name = cmp.Or(name, "default")
	home, _ := os.UserHomeDir() // without a home directory, only the environment variables apply
	for variable, base := range map[string]string{"AWS_CONFIG_FILE": "config",
		"AWS_SHARED_CREDENTIALS_FILE": "credentials"} {
		file, err := ini.Load(cmp.Or(os.Getenv(variable), home+"/.aws/"+base))
		if err != nil {
			continue // minio-go reads the same file, and reports the error
		}
		if file.Section(name).HasKey("role_arn") || file.Section("profile "+name).HasKey("role_arn") {
			return fmt.Errorf("profile %q has role_arn, which is not supported: use another profile with "+
				`"credential_process = aws configure export-credentials --profile %[1]s"`, name)
		}
	}
	return nil
}

// profileSource reads the default profile if name is empty.
func profileSource(nw network.Network, name string) source {
	return source{tier.FromProfile, func() (credentials.Value, error) { return profileKeys(nw, name) }}
}

func profileKeys(nw network.Network, name string) (credentials.Value, error) {
	v, err := fetchWith(nw, &credentials.FileAWSCredentials{Profile: name})
	if err == nil && v.AccessKeyID != "" {
		return v, nil
	}
	begins := func(prefix string) bool { return strings.HasPrefix(err.Error(), prefix) }
	absent := err == nil || errors.Is(err, fs.ErrNotExist) && begins("open ") || begins("section ") || begins("$HOME")
	switch {
	case absent && name == "":
		return v, errNotSetUp
	case err == nil:
		return v, cmp.Or(checkProfileRole(name),
			fmt.Errorf("profile %q has neither keys, nor a credential_process, nor single sign-on", name))
	case slices.ContainsFunc(shownProfileErrors, begins):
		return v, err
	default:
		return v, errors.New("~/.aws/credentials, ~/.aws/config or the output of credential_process cannot be parsed")
	}
}
