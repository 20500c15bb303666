//go:build linux && (oracle || long)

package bench

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"tidemark/test/harness/benchpage"
)

// Files that a run writes, relative to the top of the repository.
const (
	figuresFile    = "test/bench/bench.json"
	headlineFile   = "test/bench/headline.json"
	defaultsFile   = "test/bench/defaults.json"
	patternsFile   = "test/bench/patterns.json"
	productionFile = "test/bench/production.json"
)

// document holds the rounds of a run, as the JSON files store them.
type document struct {
	benchpage.Run
	Workloads map[string][]round `json:"workloads,omitempty"`
	Growth    []growth           `json:"growth,omitempty"`
	Cluster   *clusterResults    `json:"cluster,omitempty"`
}

// header returns a document of the same run without results, for a benchmark whose data is in dir.
func (d *document) header(dir string) document {
	out := document{Run: d.Run}
	out.Machine.FileSystem = benchpage.FileSystem(dir)
	return out
}

// round is one turn of both brokers.
type round struct {
	Kafka    figures `json:"kafka"`
	Tidemark figures `json:"tidemark"`
	Bound    figures `json:"bound,omitempty"` // of the essential work, without a broker
}

// growth is a curve.
type growth struct {
	Name   string  `json:"name"`
	Figure string  `json:"figure"` // the figure that is shown
	Unit   string  `json:"unit,omitempty"`
	Points []point `json:"points"`
}

// point is one size of a curve.
type point struct {
	Size    int     `json:"size"`
	Failure string  `json:"failure,omitempty"`
	Rounds  []round `json:"rounds"`
}

// shared is the document of all benchmarks of this process.
var shared *document

func openDocument() (d *document, err error) {
	if shared != nil {
		return shared, nil
	}
	shared = &document{}
	shared.Run, err = benchpage.ThisRun(command(), *dirFlag)
	if inMemory(*dirFlag) && !inMemory("") {
		shared.Machine.FileSystem += "; where a case needs a disk, " + benchpage.FileSystem("")
	}
	return shared, err
}

func (d *document) addPoint(c *curve, p point) {
	i := slices.IndexFunc(d.Growth, func(g growth) bool { return g.Name == c.name })
	if i < 0 {
		i = len(d.Growth)
		d.Growth = append(d.Growth, growth{Name: c.name, Figure: c.figure, Unit: c.unit})
	}
	d.Growth[i].Points = append(d.Growth[i].Points, p)
}

// means returns the mean of a figure for Kafka and for Tidemark.
func means(rounds []round, figure string) (both [2]float64) {
	for _, r := range rounds {
		both[0] += r.Kafka[figure] / float64(len(rounds))
		both[1] += r.Tidemark[figure] / float64(len(rounds))
	}
	return both
}

func (d *document) write(file string) error {
	if *outFlag == "" {
		return nil
	}
	text, err := json.MarshalIndent(d, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(*outFlag, file), append(text, '\n'), 0o644)
}
