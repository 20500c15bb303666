package listeners

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/java/jaas"
	"tidemark/internal/java/textfile"
)

const (
	plainLoginModule = "org.apache.kafka.common.security.plain.PlainLoginModule"
	scramLoginModule = "org.apache.kafka.common.security.scram.ScramLoginModule"
)

// loginModules are the classes that come with Kafka and Java. Any other class may authenticate clients in its own way.
var loginModules = []string{
	plainLoginModule,
	scramLoginModule,
	"org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
	"com.sun.security.auth.module.Krb5LoginModule",
}

// jaasModules returns the login modules for one mechanism of a listener. They come from the mechanism's own
// sasl.jaas.config, or else from the JAAS file.
func (s *Set) jaasModules(node *config.Node, listener, mechanism string) ([]jaas.Module, error) {
	listenerSettings := node.OfListener(listener)
	settings := listenerSettings.OfMechanism(mechanism)
	key := settings.OwnKey(config.JAASKey)
	if settings.Own(config.JAASKey) {
		module, err := jaas.Parse(settings.Secret(config.JAASKey).Reveal())
		if err != nil {
			return nil, fmt.Errorf("%w\nwrite %s in the form `CLASS required key=\"value\" …;`. "+
				"If it spans several lines, end each but the last with a backslash", err, key)
		}
		return []jaas.Module{module}, nil
	}
	path := s.jaasFile()
	file, err := s.readJAAS(path)
	if err != nil {
		return nil, fmt.Errorf("JAAS file %s: %w", path, err)
	}
	own := strings.ToLower(listener) + ".KafkaServer"
	for _, section := range []string{own, "KafkaServer"} {
		if modules := file[section]; modules != nil {
			return modules, checkExpanded(modules, path, key)
		}
	}
	advice := "set " + key + ", or specify a file with one of these sections in " + config.JAASFileKey
	if !listenerSettings.IsSet(config.MechanismsKey) {
		advice = "set " + config.MechanismsKey + ", whose default is GSSAPI, or " + advice
	}
	//nolint:staticcheck // Kafka's text
	return nil, fmt.Errorf("Could not find a 'KafkaServer' or '%s' entry in the JAAS configuration. System property "+
		"'%s' is %s\n%s", own, jaas.FileProperty, cmp.Or(path, "not set"), advice)
}

// checkExpanded rejects the placeholder ${{…}} of a template, which Java leaves in the value.
func checkExpanded(modules []jaas.Module, path, ownKey string) error {
	for _, m := range modules {
		for _, option := range slices.Sorted(maps.Keys(m.Options)) {
			if strings.Contains(m.Options[option], "${{") {
				return fmt.Errorf("JAAS file %s: the value of %q has a placeholder ${{…}} that nothing fills in: replace "+
					"it. If the value really contains these characters, set %s and supply it through a config provider",
					path, option, ownKey)
			}
		}
	}
	return nil
}

// jaasFile returns the path of the JAAS file, or "".
func (s *Set) jaasFile() string {
	return cmp.Or(s.config().JAASFile, s.opts.SystemProperties[jaas.FileProperty])
}

// readJAAS returns an empty file for an empty path.
func (s *Set) readJAAS(path string) (jaas.File, error) {
	if path == "" {
		return jaas.File{}, nil
	}
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	return jaas.ParseFile([]byte(text), s.opts.SystemProperties)
}

// supportedModules is like jaasModules, but rejects custom login modules.
func (s *Set) supportedModules(node *config.Node, listener, mechanism string) ([]jaas.Module, error) {
	modules, err := s.jaasModules(node, listener, mechanism)
	for _, m := range modules {
		if !slices.Contains(loginModules, m.Class) {
			return nil, fmt.Errorf("login module %q is not supported: use one of %s", m.Class,
				strings.Join(loginModules, ", "))
		}
	}
	return modules, err
}

// plainPasswords collects the user_NAME=PASSWORD options. If several modules define a user, the first one wins.
func plainPasswords(modules []jaas.Module) map[string]string {
	passwords := map[string]string{}
	for _, m := range slices.Backward(modules) {
		for key, password := range m.Options {
			if user, ok := strings.CutPrefix(key, "user_"); ok && m.Class == plainLoginModule {
				passwords[user] = password
			}
		}
	}
	return passwords
}

// moduleOptions returns the options of the first module of a class.
func moduleOptions(modules []jaas.Module, class string) (map[string]string, bool) {
	for _, m := range modules {
		if m.Class == class {
			return m.Options, true
		}
	}
	return nil, false
}
