package main

import "testing"

func TestVersionsOfPackages(t *testing.T) {
	for _, c := range []struct{ semantic, python, npm string }{
		{"1.2.3", "1.2.3", "1.2.3"},
		{"1.2.3-rc.1", "1.2.3rc1", "1.2.3-rc.1"},
		{"1.2.3-RC10", "1.2.3rc10", "1.2.3-RC10"},
		{"1.2.3-alpha", "1.2.3a0", "1.2.3-alpha"},
		{"1.2.3-beta.0", "1.2.3b0", "1.2.3-beta.0"},
		{"1.2.3-dev.4", "1.2.3.dev4", "1.2.3-dev.4"},
		{"1.2.3-nightly.7", "1.2.3.dev0+nightly.7", "1.2.3-nightly.7"},
		{"1.2.3-rc.1+Team.00", "1.2.3rc1+team.0", "1.2.3-rc.1.dev-Team-00"},
		{"0.5.0-dev+20260102030405.0c984fb", "0.5.0.dev0+20260102030405.0c984fb", "0.5.0-dev.dev-20260102030405-0c984fb"},
		{"0.3.0+20260102030405.0c984fb", "0.3.0+20260102030405.0c984fb", "0.3.0-dev-20260102030405-0c984fb"},
		{"0.3.0+20260102030405.0012345", "0.3.0+20260102030405.12345", "0.3.0-dev-20260102030405-0012345"},
	} {
		if !validVersion.MatchString(c.semantic) {
			t.Errorf("%s is refused", c.semantic)
		}
		if python, npm := pythonVersion(c.semantic), npmVersion(c.semantic); python != c.python || npm != c.npm {
			t.Errorf("%s becomes %s and %s, want %s and %s", c.semantic, python, npm, c.python, c.npm)
		}
	}
	for _, version := range []string{"1.2", "1.02.3", "1.2.3-rc.01", "1.2.3-rc..1", "1.2.3+", "1.2.3-a-b"} {
		if validVersion.MatchString(version) {
			t.Errorf("%s is accepted", version)
		}
	}
}
