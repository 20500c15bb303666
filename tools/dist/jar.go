package main

import (
	"archive/zip"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// The extension is compiled against the oldest JUnit that it supports.
const (
	junitVersion = "5.10.2"
	junitSHA256  = "afff77c186cd317275803872fa5133aa801fd6ac40bd91c78a6cf8009b4b17cc"
	javaRelease  = "25"
	javaPackage  = "tidemark/junit/"
)

const jarAdvice = "it needs a JDK " + javaRelease + " or later and Maven on PATH; install them and run make dist again"

// buildJar makes the JUnit extension with the binaries of all platforms, so that one dependency works for a whole team.
// Missing Java tools are an error only if the jar was asked for by name.
func (r *release) buildJar() error {
	junit, err := r.prepareJava()
	if err != nil && r.only == "" {
		r.skipped = fmt.Errorf("the JUnit extension was not built: %s\n%w", jarAdvice, err)
		return nil
	} else if err != nil {
		return fmt.Errorf("%s\n%w", jarAdvice, err)
	}
	t, err := r.compileJava(junit)
	if err != nil {
		return err
	}
	about, err := readFiles("packaging/java/pom.xml")
	if err != nil {
		return err
	}
	t.add("META-INF", r.licenses)
	t["META-INF/MANIFEST.MF"] = regular([]byte("Manifest-Version: 1.0\r\nAutomatic-Module-Name: tidemark.junit\r\n\r\n"))
	t["META-INF/maven/tidemark/tidemark-junit/pom.xml"] = regular(withVersion(about["pom.xml"], r.version))
	for _, b := range r.binaries {
		t.add(javaPackage+b.String(),
			tree{"tidemark": executable(b.data), "tidemark.sha256": regular([]byte(checksum(b.data)))})
	}
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, name := range t.names() {
		if err := addToZip(w, name, t[name], r.time); err != nil {
			return err
		}
	}
	err = w.Close()
	r.artefacts["tidemark-junit-"+r.version+".jar"] = out.Bytes()
	return err
}

// prepareJava checks the compiler, and returns the path of JUnit's API. Maven fetches it, with the user's mirrors.
func (r *release) prepareJava() (string, error) {
	if _, err := output(exec.Command("javac", "--release", javaRelease, "-version")); err != nil {
		return "", err
	}
	jar := filepath.Join(r.cacheDir(), "junit-jupiter-api-"+junitVersion+".jar")
	if data, err := os.ReadFile(jar); err == nil && checksum(data) == junitSHA256 {
		return jar, nil
	}
	fmt.Println("fetching", filepath.Base(jar))
	fetch := exec.Command("mvn", "-q", "-B", "dependency:copy", "-DoutputDirectory="+r.cacheDir(),
		"-Dartifact=org.junit.jupiter:junit-jupiter-api:"+junitVersion, "-Dmdep.overWriteReleases")
	fetch.Dir = r.scratch
	if out, err := fetch.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s", fetch, err, bytes.TrimSpace(out))
	}
	data, err := os.ReadFile(jar)
	if err == nil && checksum(data) != junitSHA256 {
		err = fmt.Errorf("the SHA-256 of %s is %s, but the pinned checksum is %s", jar, checksum(data), junitSHA256)
	}
	return jar, err
}

// compileJava returns the class files.
func (r *release) compileJava(junit string) (tree, error) {
	sources, err := filepath.Glob("packaging/java/" + javaPackage + "*.java")
	if err != nil {
		return nil, err
	}
	classes := filepath.Join(r.scratch, "classes")
	javac := exec.Command("javac", "--release", javaRelease, "-encoding", "UTF-8", "-proc:none", "-parameters",
		"-cp", junit, "-d", classes)
	javac.Args, javac.Env = append(javac.Args, sources...), append(os.Environ(), "JDK_JAVAC_OPTIONS=")
	if _, err := output(javac); err != nil {
		return nil, err
	}
	return readTree(classes)
}
