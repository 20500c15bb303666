// Package container lets the image take the place of apache/kafka, confluentinc/cp-kafka, bitnami/kafka and
// wurstmeister/kafka. It translates their environment variables into broker settings, starts the broker with them, and
// provides the small programs that health checks and test libraries expect to find.
//
// The translation has no access to the system: all facts about the container are passed in an input struct.
//
// The images read different variables, and a convention is the set that one of them reads. A variable is disputed if
// only some conventions give it an effect. Unless there is such a variable, the convention does not matter.
package container

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"

	"tidemark/internal/config"
)

// input describes the container.
type input struct {
	variables map[string]string
	mounts    []string          // mount points
	temporary []string          // those whose contents end with the container or its pod
	mounted   map[string]string // a mounted server.properties; variables override it
	fixed     map[string]string // a server.properties in Bitnami's volume; it overrides variables, as in that image
	edited    map[string]string // the file that "configure" wrote and a script may have edited; it overrides variables
	exists    func(path string) bool
	read      func(path string) (text string, err error)
	shell     func(command string) (output string, err error)
	volume    func(*startConfig) volume // inspects log directories that hold data
}

// startConfig holds the broker settings and startup actions that result from translating the environment variables.
type startConfig struct {
	properties map[string]string
	origin     map[string]string // the variable that set each key
	ignored    map[string]string // the reason for each variable that has no effect
	warnings   []string
	clusterID  string
	logLevel   slog.Level
	topics     []topic
	scramUsers map[string]string // passwords by name
	zooKeeper  string            // the value of zookeeper.connect
	bitnami    bool              // the variables were written for bitnami/kafka, which has different defaults
	convention convention        // to be stored in the log directories; unknown if no variable depends on it

	initialControllers string // the first voters of a dynamic quorum, if the log directories are to be formatted with them

	// The remaining fields are set by validate.
	nodeID              int32
	controllerAddresses []string
	plainListener       int // the index of the first client listener without TLS and SASL, or -1
}

// translate turns the environment variables into a startConfig. Errors mention the variables that caused them.
func translate(in input) (*startConfig, error) {
	suggested := in.conventionOfVariables()
	disputed := in.ignoredBy(suggested)
	if len(disputed) == 0 {
		return translateAs(in, mergedConvention)
	}
	in.shell = runOnce(in.shell)
	chosen, err := in.chooseConvention(suggested)
	if err != nil {
		return nil, err
	}
	s, err := translateAs(in, chosen)
	if err != nil {
		return nil, err
	}
	// mixed means that no single image reads all variables, or that the only image that can start ignores some.
	mixed := suggested != unknownConvention ||
		len(in.ignoredBy(apacheConvention)) > 0 && len(in.ignoredBy(bitnamiConvention)) > 0
	s.convention = chosen
	if chosen == mergedConvention && mixed {
		if err := in.rejectShorterRetention(s, suggested); err != nil {
			return nil, err
		}
		s.warnAboutMerging(disputed)
	}
	if mixed {
		in.warnAboutPeers(s, suggested)
	}
	return s, nil
}

// runOnce caches the result of each command, so that several conventions can be tried.
func runOnce(shell func(string) (string, error)) func(string) (string, error) {
	results := map[string]func() (string, error){}
	return func(command string) (string, error) {
		if results[command] == nil {
			results[command] = sync.OnceValues(func() (string, error) { return shell(command) })
		}
		return results[command]()
	}
}

// readSettings combines the variables of a convention with the files and the defaults, without validating them.
func readSettings(in input, c convention) (*startConfig, error) {
	s := &startConfig{properties: map[string]string{}, origin: map[string]string{}, ignored: in.ignoredBy(c)}
	maps.Copy(s.properties, in.mounted)
	variables := kafkaVariables(in.variables)
	anyBitnami := hasBitnamiVariables(variables)
	s.bitnami = c == bitnamiConvention || c == mergedConvention && anyBitnami
	maps.DeleteFunc(variables, func(name, _ string) bool { return s.ignored[name] != "" })
	if err := s.runCommands(variables, in.shell); err != nil {
		return nil, err
	}
	if err := s.readVariables(variables); err != nil {
		return nil, err
	}
	s.overrideVariables(in.fixed)
	if err := s.takeImageSettings(); err != nil {
		return nil, err
	}
	s.fillNodeID()
	s.fillQuorum(anyBitnami)
	s.fillListeners(in.variables["HOSTNAME"])
	s.fillDirectories(in)
	s.setDefault("tidemark.admin.listener", ":9464")
	maps.Copy(s.properties, in.edited)
	return s, nil
}

func translateAs(in input, c convention) (*startConfig, error) {
	s, err := readSettings(in, c)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(s.rejectMissingBrokers(), s.rejectStoredTakeover(in), s.checkNodeID(), s.planFormat(in)); err != nil {
		return nil, err
	}
	if err := s.fillTLS(in); err != nil {
		return nil, err
	}
	if err := s.fillSASL(in); err != nil {
		return nil, err
	}
	s.checkDirectories(in)
	return s, s.validate()
}

// overrideVariables applies a file that takes precedence over the variables. The file cannot clear a variable or
// replace a value that enables SSL or SASL, because the broker would then start unprotected.
func (s *startConfig) overrideVariables(file map[string]string) {
	for key, value := range file {
		if s.origin[key] != "" {
			asked := strings.ToUpper(s.properties[key])
			if value == "" || strings.Contains(asked, "SSL") || strings.Contains(asked, "SASL") {
				continue
			}
			s.ignore(key, "the mounted server.properties overrides it")
		}
		s.properties[key], s.origin[key] = value, ""
	}
}

// takeImageSettings removes the settings that are meant for the image rather than the broker.
func (s *startConfig) takeImageSettings() (err error) {
	s.clusterID = s.take("cluster.id")
	s.zooKeeper = s.properties["zookeeper.connect"]
	if len(s.list(votersKey))+len(s.list(controllersKey)) > 0 {
		s.ignore("zookeeper.connect", "ZooKeeper is not used: the controllers keep the metadata")
	}
	s.ignore("zookeeper.connect", "ZooKeeper is not used: this broker runs as a single-node cluster")
	if name, set := s.properties[logLevelKey]; set {
		level, known := logLevels[strings.ToUpper(name)]
		if !known {
			s.ignore(logLevelKey, "the level must be TRACE, DEBUG, INFO, WARN, ERROR, FATAL or OFF")
		}
		s.logLevel = level
		delete(s.properties, logLevelKey)
	}
	s.topics, err = parseTopics(s.take(createTopicsKey), cmp.Or(s.take(separatorKey), ","))
	if err != nil {
		return fmt.Errorf("%s: %w", s.sourceName(createTopicsKey), err)
	}
	return nil
}

const (
	logLevelKey     = "log4j.root.loglevel"
	createTopicsKey = "create.topics"
	separatorKey    = "create.topics.separator"
)

var logLevels = map[string]slog.Level{
	"TRACE": slog.LevelDebug, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo, "WARN": slog.LevelWarn,
	"ERROR": slog.LevelError, "FATAL": slog.LevelError, "OFF": slog.LevelError,
}

// fillNodeID reconciles node.id and broker.id. If neither is set, the broker reads the id from its log directory.
func (s *startConfig) fillNodeID() {
	nodeID, brokerID := s.properties["node.id"], s.properties["broker.id"]
	switch {
	case brokerID == "-1": // in ZooKeeper mode, -1 requested a generated id
		delete(s.properties, "broker.id")
	case nodeID == "" && brokerID != "":
		s.properties["node.id"] = brokerID
	case nodeID != brokerID:
		s.ignore("broker.id", s.sourceName("node.id")+" overrides it")
	}
	id, _, found := strings.Cut(s.properties[votersKey], "@")
	if found && len(s.list(votersKey)) == 1 && !config.BrokerOnly(s.properties) {
		s.setDefault("node.id", id)
	}
}

// sourceName returns the variable that set a key, or the key itself if it came from a file.
func (s *startConfig) sourceName(key string) string { return cmp.Or(s.origin[key], key) }

// take removes a key and returns its value, or "".
func (s *startConfig) take(key string) string {
	value := s.properties[key]
	delete(s.properties, key)
	return value
}

// ignore removes a key, if it is set, and records why.
func (s *startConfig) ignore(key, reason string) {
	if _, set := s.properties[key]; set {
		s.ignored[s.sourceName(key)] = reason
		delete(s.properties, key)
	}
}

func (s *startConfig) setDefault(key, value string) {
	if _, set := s.properties[key]; !set {
		s.properties[key] = value
	}
}

// list splits the value of a key at commas and drops empty elements.
func (s *startConfig) list(key string) []string { return split(s.properties[key], ",") }

func split(text, separators string) []string {
	var elements []string
	for e := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		if e = strings.TrimSpace(e); e != "" {
			elements = append(elements, e)
		}
	}
	return elements
}
