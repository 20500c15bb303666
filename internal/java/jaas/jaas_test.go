package jaas

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

// texts are values of sasl.jaas.config, with their options or their error.
var texts = map[string]string{
	`M required;`: "map[]",
	"M REQUIRED\r\n\tusername = \"x\"\n password='y' ;":      "map[password:y username:x]",
	`M optional password="p;=//x/*" user_c-d.e=abc123;`:      "map[password:p;=//x/* user_c-d.e:abc123]",
	`M required "user_a@b"="äö€" x="1" x="2";`:               "map[user_a@b:äö€ x:2]",
	`M required a="\"\\\101\400\t\q";`:                       "map[a:\"\\A 0\tq]",
	"M /* a=b */ required // c=d\n e=\"${f}\"; // that's it": "map[e:${f}]",

	" // nothing":                        "Login module not specified in JAAS config",
	`M`:                                  "Login module control flag not specified in JAAS config",
	`M;`:                                 "Login module control flag is not available in the JAAS config",
	`M username="x";`:                    "Invalid login module control flag 'username' in JAAS config",
	`M required password="topsecret"`:    "JAAS config entry not terminated by semi-colon",
	`M required password=1topsecret;`:    "Value not specified for key 'password' in JAAS config",
	`M required keyTab=/etc/k;`:          "Value not specified for key 'keyTab' in JAAS config",
	`M required user_a@b="topsecret";`:   "Value not specified for key 'user_a' in JAAS config",
	`M required password=a@topsecret;`:   "Value not specified for key 'null' in JAAS config",
	`M required password=my topsecret;`:  "Value not specified for key '[hidden]' in JAAS config",
	`M required password="a"topsecret=;`: "Value not specified for key '[hidden]' in JAAS config",
	`M required password=a;b topsecret;`: "Invalid login module control flag '[hidden]' in JAAS config",
	`M required; N required;`:            "JAAS config property contains 2 login modules, should be 1 module",
}

func TestParse(t *testing.T) {
	for text, want := range texts {
		m, err := Parse(text)
		got := fmt.Sprint(m.Options)
		if err != nil {
			got = err.Error()
		} else if fmt.Sprint(m) != "M" {
			t.Errorf("%s: prints as %v", text, m)
		}
		if got != want {
			t.Errorf("%s:\n got %s\nwant %s", text, got, want)
		}
	}
}

// files are JAAS files, with the modules of section S or a part of their error.
var files = map[string]string{
	"S {\n M required\n a=\"b\";\n N optional principal=*;\n};\nout.S{O required;};": "M map[a:b];N map[principal:*];",
	"/* licence\n */\r\n\"S\" { // ours\r\n M required a=\"ü\"; };\r\n":              "M map[a:ü];",
	`S { M required a="${dir}${/}k" b="${{x}}" c="${open"; };`:                       "M map[a:/etc/k b:${{x}} c:${open];",

	"S {\n M required\n a=\"topsecret\"\n};":                "line 4: JAAS config entry not terminated",
	"S {\n M required a=\"x\";\n user_b=\"topsecret\";\n};": "line 3: Login module control flag is not available",
	"S {\n M required;\n}":                                  `line 3: section "S" does not end with };`,
	"S {\n M required;":                                     `line 2: section "S" does not end with };`,
	"# ours\nS { M required; };":                            "line 1: a comment begins with //",
	"S {};\nS {};":                                          `line 2: section "S" appears twice`,
	`M required a="topsecret";`:                             "line 1: expected the start of a section",
	`S { M required a="${topsecret}"; };`:                   `"a" refers to a system property that is not set`,
	"S\x00 \x00{\x00":                                       "UTF-16",
}

var someProperties = map[string]string{"dir": "/etc"}

func TestParseFile(t *testing.T) {
	for text, want := range files {
		file, err := ParseFile([]byte("\ufeff"+text), someProperties)
		var got string
		for _, m := range file["S"] {
			got += fmt.Sprintf("%s %v;", m.Class, m.Options)
		}
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || strings.Contains(got, "topsecret") {
			t.Errorf("%s:\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestSystemProperties(t *testing.T) {
	want := map[string]string{FileProperty: "/etc/j.conf", "a": "b=c"}
	for _, options := range []string{
		"-Xmx1g -DKEY=/old -DKEY=/etc/j.conf\n\t-Da=b=c", "-DKEY==/etc/j.conf -Da=b=c", "-DKEY=file:/etc/j.conf -Da=b=c",
		"-DKEY=file:///etc/j.conf -Da=b=c", "\"-DKEY=/etc/j.conf -Da=b=c\"\r", `"-DKEY=/etc/j.conf" "-Da=b=c"`,
		`-DKEY='/etc/j.conf' -Da=b=c`,
	} {
		if got := SystemProperties(strings.ReplaceAll(options, "KEY", FileProperty)); !maps.Equal(got, want) {
			t.Errorf("%s: got %v", options, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seeds := range []map[string]string{texts, files} {
		for text := range seeds {
			f.Add(text)
		}
	}
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)
	f.Fuzz(func(t *testing.T, text string) {
		if m, err := Parse(text); err == nil && m.Class == "" {
			t.Error("a module without a class")
		}
		_, _ = ParseFile([]byte(text), SystemProperties(text))
		if m, err := Parse(`M required a="` + escape.Replace(text) + `";`); err != nil || m.Options["a"] != text {
			t.Errorf("in quotes it becomes %q, %v", m.Options, err)
		}
	})
}
