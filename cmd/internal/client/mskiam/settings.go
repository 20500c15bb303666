// Package mskiam authenticates a command to Amazon MSK with IAM. It reads the client settings of Amazon's Java library,
// aws-msk-iam-auth, for the mechanisms AWS_MSK_IAM and OAUTHBEARER.
package mskiam

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/twmb/franz-go/pkg/sasl"

	"tidemark/internal/java/jaas"
	"tidemark/internal/security/login"
	"tidemark/internal/security/oauth"
	"tidemark/internal/storage/tier/s3"
)

const (
	// Mechanism is the name of Amazon's own SASL mechanism.
	Mechanism = "AWS_MSK_IAM"
	// LoginModule is the JAAS module of that mechanism.
	LoginModule = javaPackage + "IAMLoginModule"
	// ClientHandlerKey is a setting that has an effect only with IAM.
	ClientHandlerKey = "sasl.client.callback.handler.class"

	loginHandlerKey = "sasl.login.callback.handler.class"
	javaPackage     = "software.amazon.msk.auth.iam."
	bearerHandler   = javaPackage + "IAMOAuthBearerLoginCallbackHandler"
)

// Selected reports whether client settings ask for IAM authentication.
func Selected(settings map[string]string) bool {
	name := strings.TrimSpace(settings["sasl.mechanism"])
	return name == Mechanism || name == "OAUTHBEARER" && strings.TrimSpace(settings[loginHandlerKey]) == bearerHandler
}

// New returns the mechanism for settings that are [Selected]. It gets the first credentials right away, so that a
// command without any fails before it connects. advise receives the output of awsDebugCreds.
func New(env login.Environment, settings map[string]string, advise func(format string, args ...any),
) (sasl.Mechanism, error) {
	m := &mechanism{name: strings.TrimSpace(settings["sasl.mechanism"])}
	options, err := moduleOptions(env, settings, m.name)
	if err != nil {
		return nil, err
	}
	if err := checkOptions(options, env.Properties); err != nil {
		return nil, err
	}
	retries, retriesErr := strconv.ParseUint(cmp.Or(options["awsMaxRetries"], "3"), 10, 31)
	backoff, backoffErr := strconv.ParseUint(cmp.Or(options["awsMaxBackOffTimeMs"], "5000"), 10, 31)
	if retriesErr != nil || backoffErr != nil {
		return nil, errors.New("the JAAS options awsMaxRetries and awsMaxBackOffTimeMs must be numbers, 0 or more")
	}
	m.retries, m.maxBackoff = int(retries), time.Duration(backoff)*time.Millisecond
	m.identity = identityOf(options)
	_, origin, err := m.credentials(context.Background())
	if err != nil {
		return nil, fmt.Errorf("IAM authentication: %w", err)
	}
	if strings.EqualFold(options["awsDebugCreds"], "true") {
		advise("the AWS credentials come from %s", origin)
	}
	return m, nil
}

func identityOf(options map[string]string) *s3.Identity {
	role := options["awsRoleArn"]
	if role == "" {
		return s3.NewIdentity(options["awsProfileName"])
	}
	return s3.NewRoleIdentity(s3.Role{ARN: role, SessionName: cmp.Or(options["awsRoleSessionName"], "aws-msk-iam-auth"),
		ExternalID: options["awsRoleExternalId"], Region: options["awsStsRegion"],
		Caller: aws.Credentials{AccessKeyID: options["awsRoleAccessKeyId"],
			SecretAccessKey: options["awsRoleSecretAccessKey"], SessionToken: options["awsRoleSessionToken"]}})
}

// moduleOptions checks the Java classes in the settings, and returns the options of the login module.
func moduleOptions(env login.Environment, settings map[string]string, mechanism string) (map[string]string, error) {
	known := []string{"", bearerHandler, javaPackage + "IAMClientCallbackHandler"}
	for _, key := range []string{ClientHandlerKey, loginHandlerKey, "sasl.login.class"} {
		if class := strings.TrimSpace(settings[key]); !slices.Contains(known, class) {
			return nil, fmt.Errorf("%s: the Java class %s is not supported with IAM authentication", key, class)
		}
	}
	modules, err := login.ClientModules(env, settings)
	if err != nil {
		return nil, err
	}
	class := oauth.LoginModule
	if mechanism == Mechanism {
		class = LoginModule
	}
	i := slices.IndexFunc(modules, func(m jaas.Module) bool { return m.Class == class })
	if i < 0 {
		return nil, fmt.Errorf("sasl.mechanism is %s, which needs the login module %s", mechanism, class)
	}
	return modules[i].Options, nil
}

var supportedOptions = []string{"awsProfileName", "awsAddDefaultProviders", "awsMaxRetries", "awsMaxBackOffTimeMs",
	"awsDebugCreds", "awsRoleArn", "awsRoleSessionName", "awsRoleExternalId", "awsStsRegion", "awsRoleAccessKeyId",
	"awsRoleSecretAccessKey", "awsRoleSessionToken"}

// checkOptions rejects what it cannot apply, because the command could otherwise run under another identity.
func checkOptions(options, systemProperties map[string]string) error {
	if (options["awsRoleAccessKeyId"] == "") != (options["awsRoleSecretAccessKey"] == "") {
		return errors.New("the JAAS options awsRoleAccessKeyId and awsRoleSecretAccessKey must be set together")
	}
	if options["awsProfileName"] != "" && options["awsRoleArn"] != "" { // Amazon's library would ignore the role
		return errors.New("the JAAS options awsProfileName and awsRoleArn name two identities: remove one, and to " +
			"assume the role with the profile's keys, select the profile with AWS_PROFILE")
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if strings.HasPrefix(name, "awsRole") && slices.Contains(supportedOptions, name) && options["awsRoleArn"] == "" {
			return fmt.Errorf("the JAAS option %s needs awsRoleArn", name)
		}
		if !slices.Contains(supportedOptions, name) {
			return fmt.Errorf("the JAAS option %s is not supported with IAM authentication, which takes only %s", name,
				strings.Join(supportedOptions, ", "))
		}
	}
	if !strings.EqualFold(cmp.Or(options["awsAddDefaultProviders"], "true"), "true") &&
		options["awsProfileName"] == "" && options["awsRoleArn"] == "" {
		return errors.New("the JAAS option awsAddDefaultProviders leaves no source of credentials: set awsProfileName")
	}
	for _, name := range []string{"aws.accessKeyId", "aws.profile", "aws.roleArn", "aws.sharedCredentialsFile",
		"aws.configFile"} {
		if systemProperties[name] != "" {
			return fmt.Errorf("-D%s in KAFKA_OPTS is not supported: use the corresponding AWS_ environment variable", name)
		}
	}
	return nil
}
