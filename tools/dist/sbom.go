package main

import (
	"bytes"
	"net/url"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/CycloneDX/cyclonedx-gomod/pkg/generate/bin"
	"github.com/rs/zerolog"
)

// buildSBOMs makes a CycloneDX document for each binary and for each architecture of the image.
func (r *release) buildSBOMs() error {
	for _, b := range r.binaries {
		// Long package URLs would name the platform of the machine that builds.
		generator, err := bin.NewGenerator(b.path, bin.WithShortPURLS(true), bin.WithIncludeStdlib(true),
			bin.WithVersionOverride("v"+r.version), bin.WithLogger(zerolog.Nop()))
		if err != nil {
			return err
		}
		bom, err := generator.Generate()
		if err != nil {
			return err
		}
		bom.Metadata.Timestamp = r.time.Format(time.RFC3339)
		if err := r.addSBOM(b.String(), bom); err != nil {
			return err
		}
		if b.os != "linux" {
			continue
		}
		for _, p := range pins {
			*bom.Components = append(*bom.Components,
				debianComponent(cdx.ComponentTypeApplication, p.name, p.version, p.archFor(b.arch), p.license))
		}
		*bom.Components = append(*bom.Components,
			debianComponent(cdx.ComponentTypeLibrary, "libc6", glibcVersion, b.arch, "LGPL-2.1-or-later"))
		if err := r.addSBOM("image-"+b.arch, bom); err != nil {
			return err
		}
	}
	return nil
}

func debianComponent(kind cdx.ComponentType, name, version, arch, license string) cdx.Component {
	purl := "pkg:deb/debian/" + name + "@" + url.QueryEscape(version) + "?arch=" + arch
	return cdx.Component{BOMRef: purl, PackageURL: purl, Type: kind, Name: name, Version: version,
		Licenses: &cdx.Licenses{{License: &cdx.License{ID: license}}}}
}

func (r *release) addSBOM(name string, bom *cdx.BOM) error {
	var out bytes.Buffer
	if err := cdx.NewBOMEncoder(&out, cdx.BOMFileFormatJSON).SetPretty(true).Encode(bom); err != nil {
		return err
	}
	r.artefacts["tidemark-"+name+".cdx.json"] = out.Bytes()
	return nil
}
