package oracle

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// pom names the two modules that hold the broker and the tools. Kafka before 4.0 brings its logging with it.
const pom = `<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>tidemark</groupId><artifactId>oracle</artifactId><version>1</version><packaging>jar</packaging>
<dependencies>%s</dependencies></project>
`

const dependency = `<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version>
<classifier>%s</classifier><exclusions>%s</exclusions></dependency>
`

const exclusion = `<exclusion><groupId>%s</groupId><artifactId>%s</artifactId></exclusion>`

// connectModules are not needed by the broker or any tool, and some versions of them were never published.
var connectModules = []string{"org.apache.kafka:connect-api", "org.apache.kafka:connect-json",
	"org.apache.kafka:connect-runtime", "org.apache.kafka:connect-transforms"}

const allKafkaModules = "org.apache.kafka:*"

// unavailable lists the modules of [Version] that not every Maven mirror has, as "artifact:classifier". They come from
// previousVersion, and run on the other jars of Version.
var unavailable = []string{"kafka-shell:", "connect-file:", "connect-mirror:test",
	"kafka-clients-integration-tests:test", "kafka-streams-integration-tests:test"}

const previousVersion = "4.3.1"

func fetch(version, dir string, more ...string) error {
	if _, err := exec.LookPath("mvn"); err != nil {
		return fmt.Errorf("the jars must be fetched: %w", err)
	}
	modules := []string{"org.apache.kafka:kafka_2.13:" + version, "org.apache.kafka:kafka-tools:" + version}
	if Before(version, "4.0") {
		modules = append(modules, "org.slf4j:slf4j-reload4j:1.7.36")
	} else {
		modules = append(modules, "org.apache.logging.log4j:log4j-slf4j-impl:2.25.1",
			"org.apache.logging.log4j:log4j-core:2.25.1")
	}
	return copyJars(dir, append(modules, more...), connectModules...)
}

// dependencyOf returns the element of a POM for a module, without the excluded modules among its own dependencies.
func dependencyOf(module string, excluded []string) string {
	part := strings.Split(module+":", ":")
	group, artifact, version, classifier := part[0], part[1], part[2], part[3]
	if version == Version && slices.Contains(unavailable, artifact+":"+classifier) {
		version = previousVersion
		excluded = []string{allKafkaModules}
	}
	var exclusions strings.Builder
	for _, name := range excluded {
		excludedGroup, excludedArtifact, _ := strings.Cut(name, ":")
		fmt.Fprintf(&exclusions, exclusion, excludedGroup, excludedArtifact)
	}
	return fmt.Sprintf(dependency, group, artifact, version, classifier, exclusions.String())
}

// copyJars fetches modules, given as "group:artifact:version[:classifier]", and their dependencies into dir. It leaves
// out the dependencies that match an excluded "group:artifact".
func copyJars(dir string, modules []string, excluded ...string) error {
	var dependencies strings.Builder
	for _, module := range modules {
		dependencies.WriteString(dependencyOf(module, excluded))
	}
	project, err := os.MkdirTemp("", "tidemark-oracle")
	if err != nil {
		return err
	}
	defer os.RemoveAll(project)
	text := fmt.Sprintf(pom, dependencies.String())
	if err := os.WriteFile(filepath.Join(project, "pom.xml"), []byte(text), 0o644); err != nil {
		return err
	}
	for tries := 1; ; tries++ { // a registry may fail for a moment
		cmd := exec.Command("mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory="+dir)
		cmd.Dir = project
		out, err := cmd.CombinedOutput()
		if err == nil {
			return nil
		}
		if tries == 3 {
			return fmt.Errorf("mvn dependency:copy-dependencies: %w\n%s", err, bytes.TrimSpace(out))
		}
	}
}
