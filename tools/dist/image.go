package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"

	"github.com/distribution/reference"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// buildImage makes one archive with two tables of contents over the same blobs. Podman and Docker's containerd store
// read the OCI index.json and pick their architecture. Docker's classic store reads manifest.json, where a name
// belongs to a single image: the first architecture gets the plain name, and each gets the name with a suffix.
func (r *release) buildImage() error {
	name, err := reference.ParseDockerRef(r.imageName)
	if err != nil {
		return fmt.Errorf("-image-name %q: %w", r.imageName, err)
	}
	short := reference.FamiliarString(name)
	var index v1.ImageIndex = empty.Index
	var classic tarball.Manifest
	for _, b := range r.linuxBinaries() {
		image, err := r.image(b)
		if err != nil {
			return err
		}
		manifest, err := image.Manifest()
		if err != nil {
			return err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image,
			Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: b.os, Architecture: b.arch}}})
		classic = append(classic, tarball.Descriptor{Config: blobPath(manifest.Config),
			Layers: []string{blobPath(manifest.Layers[0])}, RepoTags: []string{short + "-" + b.arch}})
	}
	classic[0].RepoTags = append(classic[0].RepoTags, short)
	files, err := r.ociLayout(index, name.String())
	if err != nil {
		return err
	}
	manifest, err := json.Marshal(classic)
	if err != nil {
		return err
	}
	files["manifest.json"] = regular(manifest)
	r.artefacts["tidemark-image.tar"], err = files.tar(r.time)
	return err
}

func blobPath(d v1.Descriptor) string { return "blobs/" + d.Digest.Algorithm + "/" + d.Digest.Hex }

// ociLayout nests the index inside index.json, because "podman load" accepts only a single entry there.
func (r *release) ociLayout(index v1.ImageIndex, name string) (tree, error) {
	dir, err := layout.Write(filepath.Join(r.scratch, "image"), empty.Index)
	if err != nil {
		return nil, err
	}
	names := map[string]string{"io.containerd.image.name": name, "org.opencontainers.image.ref.name": name}
	if err := dir.AppendIndex(index, layout.WithAnnotations(names)); err != nil {
		return nil, err
	}
	return readTree(string(dir))
}

func (r *release) image(b binary) (v1.Image, error) {
	files, config, err := r.imageContents(b)
	if err != nil {
		return nil, err
	}
	layer, err := r.layer(files, b.platform)
	if err != nil {
		return nil, err
	}
	config.Labels = map[string]string{
		"org.opencontainers.image.title":       "Tidemark",
		"org.opencontainers.image.description": summary,
		"org.opencontainers.image.version":     r.version,
		"org.opencontainers.image.revision":    r.commit,
	}
	created := v1.Time{Time: r.time}
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err = mutate.ConfigFile(image, &v1.ConfigFile{OS: b.os, Architecture: b.arch, Created: created,
		Config: config, RootFS: v1.RootFS{Type: "layers"}})
	if err != nil {
		return nil, err
	}
	history := v1.History{Created: created, CreatedBy: "make dist"}
	return mutate.Append(image, mutate.Addendum{Layer: layer, History: history})
}

func (r *release) layer(files tree, p platform) (v1.Layer, error) {
	plain, err := files.tar(r.time)
	if err != nil {
		return nil, err
	}
	data := compress(plain, gzip.DefaultCompression)
	fmt.Printf("image for %s: %s, %s compressed\n", p, megabytes(len(plain)), megabytes(len(data)))
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(data)), nil }
	return tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
}
