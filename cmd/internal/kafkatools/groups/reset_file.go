package groups

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/java/textfile"
)

// A plan has noOffsetText in place of an offset for a partition in which the group shall have none.
const (
	noOffset     = -1
	noOffsetText = "none"
)

func offsetText(offset int64) string {
	if offset == noOffset {
		return noOffsetText
	}
	return strconv.FormatInt(offset, 10)
}

// planFile is the CSV file of --from-file.
type planFile struct {
	name string
	rows []planRow
}

type planRow struct {
	targetOffset
	group string
	line  int
}

// readPlanFile reads rows of GROUP,TOPIC,PARTITION,OFFSET from a file, or from standard input if the name is "-". If
// exactly one group is selected, the file may lack the first column.
func readPlanFile(env *cli.Env, option *cli.Option, selected []string) (*planFile, error) {
	name, err := option.Value()
	if err != nil {
		return nil, err
	}
	var text string
	if name == "-" {
		name = "standard input"
		text, err = readInput(env.Stdin)
	} else {
		text, err = cli.ReadText(name)
	}
	if err != nil {
		return nil, err
	}
	f := &planFile{name: name}
	return f, f.parse(text, slices.Compact(slices.Clone(selected)))
}

func readInput(stdin io.Reader) (string, error) {
	data, err := io.ReadAll(stdin)
	if err != nil {
		return "", err
	}
	return textfile.Decode(data)
}

func (f *planFile) errorAt(line int, format string, args ...any) error {
	return cli.Fail(classParse, "%s, line %d: %s", f.name, line, fmt.Sprintf(format, args...))
}

func (f *planFile) parse(text string, selected []string) error {
	reader := csv.NewReader(strings.NewReader(text))
	reader.FieldsPerRecord = -1
	reader.TrimLeadingSpace = true
	columns := 0
	for {
		fields, err := reader.Read()
		if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
			return f.errorAt(syntax.StartLine, "%v; separate the columns with commas, and quote only whole fields", syntax.Err)
		} else if err != nil {
			return f.check()
		}
		// Spreadsheets save empty rows and columns as commas.
		for len(fields) > 0 && strings.TrimSpace(fields[len(fields)-1]) == "" {
			fields = fields[:len(fields)-1]
		}
		if len(fields) == 0 || len(f.rows) == 0 && isHeading(fields) {
			continue
		}
		columns = cmp.Or(columns, len(fields))
		line, _ := reader.FieldPos(0)
		row, err := parsePlanRow(fields, columns, selected)
		if err != nil {
			return f.errorAt(line, "%v", err)
		}
		row.line = line
		f.rows = append(f.rows, row)
	}
}

var heading = cli.LazyRegexp(`(?i)^(group *,)?topic *,partition *,(new[-_ ])?offset *$`)

func isHeading(fields []string) bool { return heading().MatchString(strings.Join(fields, ",")) }

// parsePlanRow parses a row of a file whose first row has the given number of columns.
func parsePlanRow(fields []string, columns int, selected []string) (row planRow, err error) {
	const forms = "each line must be TOPIC,PARTITION,OFFSET or GROUP,TOPIC,PARTITION,OFFSET, with plain digits"
	switch n := len(fields); {
	case n == 1 && strings.ContainsAny(fields[0], ";\t|"):
		return row, errors.New("separate the columns with commas")
	case n < 3:
		return row, errors.New("a column is missing; " + forms)
	case n > 4:
		return row, errors.New("there are too many columns; " + forms)
	case n != columns:
		return row, fmt.Errorf("there are %d columns, but the first row has %d; %s", n, columns, forms)
	case n == 4:
		row.group, fields = fields[0], fields[1:]
	case len(selected) != 1:
		return row, errors.New("each line must be GROUP,TOPIC,PARTITION,OFFSET unless there is exactly one --group")
	default:
		row.group = selected[0]
	}
	id, err := strconv.ParseUint(strings.TrimSpace(fields[1]), 10, 31)
	if err != nil {
		return row, fmt.Errorf("%q is not a partition number; %s", fields[1], forms)
	}
	row.targetOffset = targetOffset{cli.Partition{Topic: strings.TrimSpace(fields[0]), ID: int32(id)}, noOffset}
	if text := strings.TrimSpace(fields[2]); text != noOffsetText {
		offset, err := strconv.ParseUint(text, 10, 63)
		if err != nil {
			return row, fmt.Errorf("%q is not an offset; %s", fields[2], forms)
		}
		row.offset = int64(offset)
	}
	return row, nil
}

// check rejects a file without rows, and one with two different offsets for a partition.
func (f *planFile) check() error {
	if len(f.rows) == 0 {
		return cli.Fail(classParse, "%s: the file is empty", f.name)
	}
	type key struct {
		group string
		cli.Partition
	}
	seen := map[key]planRow{}
	for _, row := range f.rows {
		k := key{row.group, row.Partition}
		if earlier, ok := seen[k]; ok && earlier.offset != row.offset {
			return f.errorAt(row.line, "%s already has another offset in line %d; remove one of the two",
				cli.PartitionName(row.Partition), earlier.line)
		}
		seen[k] = row
	}
	return nil
}

// requireGroups fails if a row belongs to none of the groups, so that no row is dropped.
func (f *planFile) requireGroups(ids []string, advice string) error {
	for _, row := range f.rows {
		if !slices.Contains(ids, row.group) {
			return f.errorAt(row.line, "the group %q is not selected; correct or remove its rows, or %s", row.group, advice)
		}
	}
	return nil
}

// requirePartitions fails if a row is for none of the partitions, which the option has selected.
func (f *planFile) requirePartitions(partitions []cli.Partition, option *cli.Option) error {
	selected := map[cli.Partition]bool{}
	for _, p := range partitions {
		selected[partitionKey(p)] = true
	}
	for _, row := range f.rows {
		if !selected[row.Partition] {
			return f.errorAt(row.line, "--%s does not select %s; remove the row, or add its topic", option.Name,
				cli.PartitionName(row.Partition))
		}
	}
	return nil
}

// offsetsOf returns the offsets of a group, and their partitions in the order of the file.
func (f *planFile) offsetsOf(group string) (offsets offsetMap, partitions []cli.Partition) {
	offsets = offsetMap{}
	for _, row := range f.rows {
		if _, seen := offsets[row.Partition]; row.group == group && !seen {
			offsets[row.Partition] = row.offset
			partitions = append(partitions, row.Partition)
		}
	}
	return offsets, partitions
}
