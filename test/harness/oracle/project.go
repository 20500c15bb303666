package oracle

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// BuildProject compiles the Java files below a directory against Maven modules, and fails on any warning. It returns
// the class path entries of the compiled classes and of the modules. Both are cached.
func (k *Kafka) BuildProject(t testing.TB, sourceDir string, modules []string) (classes, jars string) {
	t.Helper()
	sum := sha256.New()
	sum.Write([]byte(strings.Join(modules, " ")))
	libs := filepath.Join(filepath.Dir(k.libs), fmt.Sprintf("jars-%.6x", sum.Sum(nil)))
	if err := produceOnce(libs, func(dir string) error { return copyJars(dir, modules) }); err != nil {
		t.Fatalf("download the jars for %s: %v", sourceDir, err)
	}
	jars = filepath.Join(libs, "*")
	// The checks "path" and "classfile" are about the jars, not about the sources.
	args := []string{"-J-XX:TieredStopAtLevel=1", "-proc:none", "-Xlint:all,-path,-classfile", "-Werror", "-cp", jars}
	err := filepath.WalkDir(sourceDir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".java" {
			return err
		}
		args = append(args, path)
		text, err := os.ReadFile(path)
		sum.Write(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	classes = filepath.Join(filepath.Dir(k.libs), fmt.Sprintf("classes-%.6x", sum.Sum(nil)))
	err = produceOnce(classes, func(dir string) error {
		if out, err := exec.Command("javac", append(args, "-d", dir)...).CombinedOutput(); err != nil {
			return fmt.Errorf("javac: %w\n%s", err, out)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return classes, jars
}
