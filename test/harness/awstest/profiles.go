package awstest

import (
	"crypto/sha1"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/must"
)

// Selected is the name of the profile that [Profile.Install] selects.
const Selected = "acme.dev"

// A Profile is the content of the files in ~/.aws. In it, KEYS stands for the accepted keys, SOURCE for those that may
// assume [Role], and HOME for the directory with the programs of [Profile.Install].
type Profile struct {
	Name                string
	Config, Credentials string
	// Error is part of the message if the profile gives no credentials.
	Error string
}

const (
	selected = "[profile " + Selected + "]\n"
	process  = selected + "credential_process = "
	role     = selected + "role_arn = " + Role + "\n"
	ssoRole  = "sso_account_id = 123456789012\nsso_role_name = kafka\n"
	startURL = "https://sso.test/start/#/"
	ssoLogin = "sso_region = eu-west-1\nsso_start_url = " + startURL + "\n"
)

// Profiles must work alike for every service.
var Profiles = []Profile{
	{Name: "keys", Credentials: "[acme.dev]\nKEYS"},
	{Name: "keys in the config file", Config: selected + "KEYS"},
	{Name: "keys before a process", Config: process + "HOME/fail", Credentials: "[acme.dev]\nKEYS"},
	{Name: "keys after a byte order mark", Config: selected, Credentials: "\ufeff[acme.dev]\r\nKEYS"},
	{Name: "keys with a setting of the CLI", Config: selected + "retry_mode = legacy", Credentials: "[acme.dev]\nKEYS"},
	{Name: "partial keys", Config: selected + "aws_secret_access_key = hush", Error: "credentials"},
	{Name: "missing", Credentials: "[acme]\nKEYS", Error: `profile "acme.dev" does not exist`},

	{Name: "name with a dot", Config: process + "HOME/keys",
		Credentials: "[acme]\nSOURCE\n[acme.dev]\nregion = eu-west-1"},
	{Name: "name with a dot and no keys", Credentials: "[acme]\nKEYS\n[acme.dev]\nregion = eu-west-1", Error: "neither"},

	{Name: "process without arguments", Config: process + "HOME/keys"},
	{Name: "process with an ampersand", Config: process + "HOME/check a&b a&b"},
	{Name: "process in a shell", Config: process + `sh -c "HOME/keys dev | cat"`},
	{Name: "process with a quoted path", Config: process + `"HOME/My Tools/keys" dev`},
	{Name: "process with only a quoted path", Config: process + `"HOME/My Tools/keys"`},
	{Name: "process with quotes at both ends", Config: process + `"HOME/check" 'a b' "a b"`},
	{Name: "process that is quoted as a whole", Config: process + `"HOME/keys dev"`},
	{Name: "process that fails", Config: process + "HOME/fail", Error: "exit status 255: the VPN is down"},
	{Name: "process with invalid output", Config: process + "echo hush", Error: "cannot be parsed"},

	{Name: "SSO with a refresh token", Config: selected + ssoRole + "sso_session = work\n[sso-session work]\n" + ssoLogin},
	{Name: "SSO with a revoked refresh token", Error: "aws sso login --profile acme.dev",
		Config: selected + ssoRole + "sso_session = revoked\n[sso-session revoked]\n" + ssoLogin},
	{Name: "legacy SSO", Config: selected + ssoRole + ssoLogin},

	{Name: "role", Config: role + "source_profile = base\nexternal_id = " + ExternalID, Credentials: "[base]\nSOURCE"},
	{Name: "role of its own keys", Config: role + "source_profile = acme.dev", Credentials: "[acme.dev]\nSOURCE"},
	{Name: "role of a process", Config: role + "source_profile = base\n[profile base]\n" +
		`credential_process = "HOME/My Tools/source" "dev"`},
	{Name: "role of a process with invalid output", Error: "cannot be parsed",
		Config: role + "source_profile = base\n[profile base]\ncredential_process = echo hush"},
	{Name: "role of a web identity", Config: role + "web_identity_token_file = HOME/token"},
	{Name: "role that is denied", Config: role + "source_profile = base", Credentials: "[base]\nKEYS",
		Error: "STS AssumeRole: AccessDenied"},
	{Name: "role under the wrong heading", Config: "[acme.dev]\nsource_profile = acme.dev\nrole_arn = " + Role,
		Credentials: "[acme.dev]\nKEYS", Error: "change that heading to [profile acme.dev]"},
	{Name: "role under the wrong heading in the credentials file", Credentials: role + "[acme.dev]\nKEYS",
		Error: "change that heading to [acme.dev]"},
	{Name: "source profile without a role", Config: selected + "source_profile = acme.dev",
		Credentials: "[acme.dev]\nKEYS", Error: "no role_arn"},
	{Name: "credential source without a role", Config: selected + "credential_source = Environment",
		Credentials: "[acme.dev]\nKEYS", Error: "no role_arn"},
	{Name: "role without a source", Config: role, Error: "source_profile"},
}

// Install calls [Isolate], and writes and selects the profile. The program HOME/fail adds a line to HOME/failures.
func (p Profile) Install(t *testing.T, keys Keys) (home string) {
	home = Isolate(t, keys)
	t.Setenv("AWS_PROFILE", Selected)
	source := Keys{ID: SourceID, Secret: SourceSecret}
	fill := strings.NewReplacer("HOME", home, "KEYS", keys.settings(), "SOURCE", source.settings())
	for name, text := range map[string]string{
		".aws/config": fill.Replace(p.Config), ".aws/credentials": fill.Replace(p.Credentials), "token": accessToken,
		"keys": keys.program(""), "My Tools/keys": keys.program(""), "My Tools/source": source.program(""),
		"check":               keys.program(`[ $# = 2 ] && [ "$1" = "$2" ] || exit 2`),
		"fail":                "#!/bin/sh\necho >> \"$HOME/failures\"\necho hush\necho the VPN is down >&2\nexit 255\n",
		tokenCache("work"):    cachedToken("hush-expired", refreshToken, -time.Hour),
		tokenCache("revoked"): cachedToken("hush-expired", "hush-revoked", -time.Hour),
		tokenCache(startURL):  cachedToken(accessToken, "", time.Hour),
	} {
		path := filepath.Join(home, name)
		must.Succeed(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must.Succeed(t, os.WriteFile(path, []byte(text), 0o700))
	}
	return home
}

func (k Keys) settings() string {
	return fmt.Sprintf("aws_access_key_id = %s\naws_secret_access_key = %s\naws_session_token = %s\n", k.ID, k.Secret,
		k.Token)
}

func (k Keys) program(check string) string {
	return fmt.Sprintf("#!/bin/sh\n%s\necho '{\"Version\":1,\"AccessKeyId\":%q,\"SecretAccessKey\":%q,"+
		"\"SessionToken\":%q}'\n", check, k.ID, k.Secret, k.Token)
}

func tokenCache(session string) string {
	return fmt.Sprintf(".aws/sso/cache/%x.json", sha1.Sum([]byte(session)))
}

func cachedToken(access, refresh string, life time.Duration) string {
	return fmt.Sprintf(`{"accessToken":%q,"refreshToken":%q,"expiresAt":%q,"clientId":"a","clientSecret":"hush"}`,
		access, refresh, time.Now().Add(life).UTC().Format(time.RFC3339))
}
