// Package acls implements kafka-acls. It prints resources and their ACLs sorted, whereas the order of Kafka's tool
// depends on the JVM.
package acls

import (
	"bufio"
	"context"
	"fmt"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/security/auth"
)

// Tool is Kafka's AclCommand.
var Tool = cli.Tool{
	Name:    "kafka-acls",
	Short:   "Add, list and remove ACLs",
	Run:     run,
	Options: func() *cli.Parser { return &newOptions().parser },
}

// command is one run of the tool.
type command struct {
	*options
	env   *cli.Env
	admin *cli.Admin
}

func run(ctx context.Context, env *cli.Env, args []string) int {
	c := &command{options: newOptions(), env: env}
	return c.parser.Finish(env, c.run(ctx, args), func(f *cli.Failure) {
		fmt.Fprintln(env.Stdout, "Error while executing ACL command: "+f.Message)
		fmt.Fprintln(env.Stdout, f.Trace())
	})
}

func (c *command) run(ctx context.Context, args []string) error {
	if err := c.parse(c.env, args); err != nil {
		return err
	}
	settings, err := c.clientSettings(c.env)
	if err != nil {
		return err
	}
	if c.admin, err = cli.NewAdmin(c.env, settings); err != nil {
		return err
	}
	defer c.admin.Close()
	patternType, err := c.readPatternType()
	if err != nil {
		return err
	}
	if err := c.checkIgnoredOptions(c.env, patternType); err != nil {
		return err
	}
	switch {
	case c.add.Has():
		return c.addACLs(ctx, patternType)
	case c.remove.Has():
		return c.removeACLs(ctx, patternType)
	}
	return c.listACLs(ctx, patternType)
}

func (c *command) addACLs(ctx context.Context, patternType auth.PatternType) error {
	if patternType != auth.Literal && patternType != auth.Prefixed {
		return cli.Usagef("A '--resource-pattern-type' value of '%s' is not valid when adding acls.", patternType)
	}
	changes, err := c.changes(patternType)
	if err != nil {
		return err
	}
	if !c.allowed.Has() && !c.denied.Has() {
		return cli.Usagef("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.")
	}
	for _, r := range changes {
		if err := c.addMissing(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// addMissing creates the entries of r that do not exist yet, and reports the others.
func (c *command) addMissing(ctx context.Context, r resourceACLs) error {
	existing, err := c.describe(ctx, r.pattern)
	if err != nil {
		return err
	}
	missing := resourceACLs{pattern: r.pattern}
	for _, e := range r.entries {
		if slices.Contains(existing, auth.ACL{Pattern: r.pattern, Entry: e}) {
			fmt.Fprintf(c.env.Stdout, "Acl (pattern=%s, entry=%s) already exists.\n", patternText(r.pattern), entryText(e))
		} else {
			missing.entries = append(missing.entries, e)
		}
	}
	if missing.entries == nil {
		return nil
	}
	fmt.Fprintf(c.env.Stdout, "Adding ACLs for resource `%s`: \n %s\n", patternText(r.pattern), missing.lines())
	return c.create(ctx, missing)
}

func (c *command) removeACLs(ctx context.Context, patternType auth.PatternType) error {
	changes, err := c.changes(patternType)
	if err != nil {
		return err
	}
	input := bufio.NewScanner(c.env.Stdin)
	for _, r := range changes {
		if !c.force.Has() {
			fmt.Fprintln(c.env.Stdout, r.question())
			if !input.Scan() {
				return cli.Fail("java.io.EOFException", "No confirmation was given. Pass --force to remove without asking.")
			}
			switch answer := strings.ToLower(strings.TrimSpace(input.Text())); answer {
			case "y", "yes":
			case "n", "no":
				continue
			default: // Kafka's tool skips the resource, and exits with 0
				return cli.BadArgument("The answer %q is neither y nor n. Pass --force to remove without asking.", answer)
			}
		}
		removed, err := c.delete(ctx, r)
		if err != nil {
			return err
		}
		if removed == 0 {
			fmt.Fprintf(c.env.Stderr, "tidemark: Nothing was removed from %q. Pattern type, principal, host and operation "+
				"must be exactly as --list shows them.\n", r.pattern.Name)
		}
	}
	return nil
}

func (c *command) listACLs(ctx context.Context, patternType auth.PatternType) error {
	if err := checkPrincipals(c.principal); err != nil {
		return err
	}
	patterns := c.patterns(patternType)
	if patterns == nil {
		patterns = []auth.Pattern{everyPattern}
	}
	var all []auth.ACL
	for _, p := range patterns {
		found, err := c.describe(ctx, p)
		if err != nil {
			return err
		}
		all = append(all, found...)
	}
	slices.SortFunc(all, auth.ACL.Compare)
	all = slices.Compact(all)
	principals := trimmedValues(c.principal)
	if len(principals) == 0 {
		c.print(all)
	}
	for _, p := range principals {
		fmt.Fprintf(c.env.Stdout, "ACLs for principal `%s`\n", p)
		c.print(slices.DeleteFunc(slices.Clone(all), func(a auth.ACL) bool { return a.Principal != p }))
	}
	return nil
}

// print prints ACLs under a heading for each pattern. They must be sorted, so that those of a pattern are adjacent.
func (c *command) print(sorted []auth.ACL) {
	for len(sorted) > 0 {
		r := resourceACLs{pattern: sorted[0].Pattern}
		for ; len(sorted) > 0 && sorted[0].Pattern == r.pattern; sorted = sorted[1:] {
			r.entries = append(r.entries, sorted[0].Entry)
		}
		fmt.Fprintf(c.env.Stdout, "Current ACLs for resource `%s`:\n%s\n", patternText(r.pattern), r.lines())
	}
}

func (r resourceACLs) question() string {
	if len(r.entries) == 0 {
		return "Are you sure you want to delete all ACLs for resource filter `" + patternText(r.pattern) + "`? (y/n)"
	}
	return fmt.Sprintf("Are you sure you want to remove ACLs: \n %s from resource filter `%s`? (y/n)", r.lines(),
		patternText(r.pattern))
}

func (r resourceACLs) lines() string {
	var text strings.Builder
	for _, e := range r.entries {
		text.WriteString("\t" + entryText(e) + "\n")
	}
	return text.String()
}

func patternText(p auth.Pattern) string {
	return fmt.Sprintf("ResourcePattern(resourceType=%s, name=%s, patternType=%s)", p.Type, p.Name, p.PatternType)
}

func entryText(e auth.Entry) string {
	return fmt.Sprintf("(principal=%s, host=%s, operation=%s, permissionType=%s)", e.Principal, e.Host, e.Operation,
		e.Permission)
}
