package container

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/jaas"
)

// bitnamiJAASFiles are where Bitnami's image looks for a JAAS file.
var bitnamiJAASFiles = []string{"/bitnami/kafka/config/kafka_jaas.conf", "/opt/bitnami/kafka/config/kafka_jaas.conf"}

// fillSASL turns Bitnami's variables for users into settings, if a listener uses SASL. The other images have no such
// variables. Unlike Bitnami's image, this one has no default user with a well-known password.
func (p *plan) fillSASL(in input) error {
	listeners := p.listenersWith("sasl")
	if len(listeners) == 0 {
		return nil
	}
	file := jaas.SystemProperties(p.properties["opts"])[jaas.FileProperty]
	if strings.Contains(p.properties["opts"], "-Djava.security.") {
		p.take("opts") // the broker reads KAFKA_OPTS itself
	}
	if !p.bitnami {
		return nil
	}
	p.setDefault(config.MechanismsKey, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
	clients, err := p.takeClients()
	if err != nil {
		return err
	}
	p.scramUsers = map[string]string{}
	files := append([]string{file}, bitnamiJAASFiles...)
	if i := slices.IndexFunc(files, in.exists); i >= 0 {
		p.setDefault(config.JAASFileKey, files[i])
	}
	for _, name := range listeners {
		p.fillLogins(name, maps.Clone(clients))
	}
	return nil
}

func (p *plan) takeClients() (map[string]string, error) {
	users, passwords := split(p.take("client.users"), ",;"), split(p.take("client.passwords"), ",;")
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

// fillLogins lets users log in on a listener, with each of its mechanisms that checks a password.
func (p *plan) fillLogins(listener string, users map[string]string) {
	prefix := "listener.name." + listener + "."
	interBroker := cmp.Or(p.properties["inter.broker.listener.name"], p.properties["security.inter.broker.protocol"])
	switch {
	case slices.Contains(p.listenerNames("controller.listener.names"), strings.ToUpper(listener)):
		clear(users)
	case strings.EqualFold(listener, interBroker) && p.properties["inter.broker.password"] != "":
		users[cmp.Or(p.take("inter.broker.user"), "user")] = p.take("inter.broker.password")
	}
	mechanisms := cmp.Or(p.properties[prefix+config.MechanismsKey], p.properties[config.MechanismsKey])
	for _, mechanism := range split(strings.ToLower(mechanisms), ",") {
		var text string
		if mechanism == "plain" {
			text = plainJAAS(users)
		} else if strings.HasPrefix(mechanism, "scram-") {
			text = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
			maps.Copy(p.scramUsers, users)
		}
		if text != "" && p.properties[config.JAASFileKey] == "" {
			p.setDefault(prefix+mechanism+"."+config.JAASKey, text)
		}
	}
}

func plainJAAS(users map[string]string) string {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace
	text := []byte("org.apache.kafka.common.security.plain.PlainLoginModule required")
	for _, user := range slices.Sorted(maps.Keys(users)) {
		text = fmt.Appendf(text, ` "user_%s"="%s"`, escape(user), escape(users[user]))
	}
	return string(text) + ";"
}
