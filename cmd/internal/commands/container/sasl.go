package container

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/java/jaas"
)

// bitnamiJAASFiles are where Bitnami's image looks for a JAAS file.
var bitnamiJAASFiles = []string{"/bitnami/kafka/config/kafka_jaas.conf", "/opt/bitnami/kafka/config/kafka_jaas.conf"}

const controllerMechanismKey = "sasl.mechanism.controller.protocol"

// credentials holds the user name and password with which a node authenticates to other nodes. It is zero if no
// password is set.
type credentials struct{ user, password string }

// fillSASL turns Bitnami's variables for users into settings, if a listener uses SASL. The other images have no such
// variables. Unlike Bitnami's image, this one has no default user with a well-known password.
func (s *startConfig) fillSASL(in input) error {
	listeners := s.listenersWith("sasl")
	servesUsers := config.ControllerOnly(s.properties) &&
		s.properties["client.passwords"]+s.properties["inter.broker.password"] != ""
	if len(listeners) == 0 && !servesUsers {
		return nil
	}
	file := jaas.SystemProperties(s.properties["opts"])[jaas.FileProperty]
	if strings.Contains(s.properties["opts"], "-Djava.security.") {
		s.take("opts") // the broker reads KAFKA_OPTS itself
	}
	if !s.bitnami {
		return nil
	}
	s.setDefault(config.MechanismsKey, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
	clients, err := s.takeClients()
	if err != nil {
		return err
	}
	s.scramUsers = map[string]string{}
	files := append([]string{file}, bitnamiJAASFiles...)
	if i := slices.IndexFunc(files, in.exists); i >= 0 {
		s.setDefault(config.JAASFileKey, files[i])
	}
	if servesUsers && strings.Contains(s.properties[config.MechanismsKey], "SCRAM-") {
		// Only the controller can create the users of the brokers' listeners.
		s.scramUsers = s.takeCredentials("inter.broker", "user").addedTo(clients)
	}
	for _, name := range listeners {
		s.fillUsers(name, clients)
	}
	return nil
}

func (s *startConfig) takeClients() (map[string]string, error) {
	users, passwords := split(s.take("client.users"), ",;"), split(s.take("client.passwords"), ",;")
	if len(users) == 0 && len(passwords) == 1 {
		users = []string{"user"}
	}
	if len(users) != len(passwords) {
		return nil, errors.New("KAFKA_CLIENT_PASSWORDS must have one password for each name in KAFKA_CLIENT_USERS, " +
			"separated by commas")
	}
	clients := map[string]string{}
	for i, user := range users {
		clients[user] = passwords[i]
	}
	return clients, nil
}

func (s *startConfig) takeCredentials(prefix, defaultUser string) credentials {
	if s.properties[prefix+".password"] == "" {
		return credentials{}
	}
	return credentials{cmp.Or(s.take(prefix+".user"), defaultUser), s.take(prefix + ".password")}
}

// addedTo returns a copy of users that includes this user.
func (l credentials) addedTo(users map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, users)
	if l != (credentials{}) {
		all[l.user] = l.password
	}
	return all
}

// fillUsers chooses the users of a listener by its role. On an inter-node listener, the same user is used for outgoing
// connections and accepted on incoming ones.
func (s *startConfig) fillUsers(listener string, clients map[string]string) {
	interBroker := cmp.Or(s.properties[config.InterBrokerListenerKey], s.properties["security.inter.broker.protocol"],
		"PLAINTEXT")
	switch {
	case slices.Contains(s.listenerNames("controller.listener.names"), strings.ToUpper(listener)):
		if mechanism := s.properties[controllerMechanismKey]; mechanism != "" {
			s.setDefault("listener.name."+listener+"."+config.MechanismsKey, mechanism)
		}
		s.fillMechanisms(listener, s.takeCredentials("controller", "controller_user"), nil)
	case strings.EqualFold(listener, interBroker):
		s.fillMechanisms(listener, s.takeCredentials("inter.broker", "user"), clients)
	default:
		s.fillMechanisms(listener, credentials{}, clients)
	}
}

// fillMechanisms configures users for each password-based SASL mechanism of a listener.
func (s *startConfig) fillMechanisms(listener string, own credentials, others map[string]string) {
	prefix, users := "listener.name."+listener+".", own.addedTo(others)
	mechanisms := cmp.Or(s.properties[prefix+config.MechanismsKey], s.properties[config.MechanismsKey])
	for _, mechanism := range split(strings.ToLower(mechanisms), ",") {
		var text string
		if mechanism == "plain" {
			text = jaasText("plain.PlainLoginModule", own, users)
		} else if strings.HasPrefix(mechanism, "scram-") {
			text = jaasText("scram.ScramLoginModule", own, nil)
			maps.Copy(s.scramUsers, users)
		}
		if text != "" && s.properties[config.JAASFileKey] == "" {
			s.setDefault(prefix+mechanism+"."+config.JAASKey, text)
		}
	}
}

func jaasText(module string, own credentials, users map[string]string) string {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace
	text := []byte("org.apache.kafka.common.security." + module + " required")
	if own != (credentials{}) {
		text = fmt.Appendf(text, ` username="%s" password="%s"`, escape(own.user), escape(own.password))
	}
	for _, user := range slices.Sorted(maps.Keys(users)) {
		text = fmt.Appendf(text, ` "user_%s"="%s"`, escape(user), escape(users[user]))
	}
	return string(text) + ";"
}
