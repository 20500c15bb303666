package main

import "compress/gzip"

// buildArchives makes one archive for each platform, laid out so that it can be unpacked into /usr/local.
func (r *release) buildArchives() error {
	service, err := readTree(linuxDir)
	if err != nil {
		return err
	}
	for _, b := range r.binaries {
		t := tree{}
		t.add("tidemark", r.prefixTree(b))
		for _, tool := range r.tools {
			t["tidemark/bin/"+tool] = symlink("tidemark")
		}
		if b.os == "linux" {
			for _, name := range []string{"server.properties", "tidemark.service"} {
				t["tidemark/share/doc/tidemark/examples/"+name] = service[name]
			}
		}
		data, err := t.tar(r.time)
		if err != nil {
			return err
		}
		r.artefacts["tidemark-"+b.String()+".tar.gz"] = compress(data, gzip.DefaultCompression)
	}
	return nil
}
