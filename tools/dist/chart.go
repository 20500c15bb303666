package main

import (
	"bytes"
	"compress/gzip"
	"os"
)

// buildChart packs the Helm chart as "helm package" would, but with fixed times.
func (r *release) buildChart() error {
	files, err := readTree("packaging/chart")
	if err != nil {
		return err
	}
	license, err := os.ReadFile("LICENSE")
	if err != nil {
		return err
	}
	files["LICENSE"] = regular(license)
	files["Chart.yaml"] = regular(bytes.ReplaceAll(files["Chart.yaml"].data, []byte("0.0.0"), []byte(r.version)))
	t := tree{}
	t.add("tidemark", files)
	data, err := t.tar(r.time)
	r.artefacts["tidemark-chart.tgz"] = compress(data, gzip.DefaultCompression)
	return err
}
