//go:build dist && linux

package dist

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"regexp"
	"strings"
)

// pypiFileName matches a normalized name, a version without a local part, and platform tags that PyPI knows.
var pypiFileName = regexp.MustCompile(`^([a-z0-9_]+-[0-9.]+(?:(?:a|b|rc|\.dev)\d+)?)-py3-none-` +
	`(?:(?:(?:manylinux2014|(?:many|musl)linux_\d+_\d+)_(?:x86_64|aarch64)|macosx_1[1-5]_0_(?:x86_64|arm64))\.)+whl$`)

// checkPyPIUpload applies those checks of Warehouse, the server of PyPI, that our wheels could fail.
func checkPyPIUpload(r *http.Request, body []byte) error {
	r.Body = io.NopCloser(bytes.NewReader(body))
	file, header, err := r.FormFile("content")
	if err != nil {
		return err
	}
	defer file.Close()
	data, err := io.ReadAll(file)
	if err != nil {
		return err
	}
	name := strings.ReplaceAll(r.FormValue("name"), "-", "_") + "-" + r.FormValue("version")
	switch m := pypiFileName.FindStringSubmatch(header.Filename); {
	case m == nil || m[1] != name:
		return fmt.Errorf("%s is no valid file name for %s", header.Filename, name)
	case len(data) > 100<<20 || len(r.FormValue("summary")) > 512:
		return errors.New("the file or its summary is too large")
	case r.FormValue("sha256_digest") != fmt.Sprintf("%x", sha256.Sum256(data)):
		return errors.New("the digest does not match")
	case r.FormValue("license") != "" && r.FormValue("license_expression") != "":
		return errors.New("the fields License and License-Expression exclude each other")
	}
	wheel, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return err
	}
	required := []string{"WHEEL", "METADATA", "RECORD"}
	for _, license := range r.Form["license_file"] {
		required = append(required, "licenses/"+license)
	}
	for _, path := range required {
		if _, err := fs.Stat(wheel, name+".dist-info/"+path); err != nil {
			return err
		}
	}
	return checkWheelEntries(wheel)
}

func checkWheelEntries(wheel *zip.Reader) error {
	const dataDescriptor = 1 << 3
	for _, f := range wheel.File {
		if f.Flags&dataDescriptor != 0 || f.Comment != "" || f.Method != zip.Store && f.Method != zip.Deflate {
			return fmt.Errorf("%s has a data descriptor, a comment or an unsupported compression", f.Name)
		}
	}
	return nil
}

// checkNPMUpload requires what npm does of a trusted publisher: the package names the repository that built it.
func checkNPMUpload(body []byte, repository string) error {
	var upload struct {
		Versions    map[string]struct{ Repository struct{ URL string } }
		Attachments map[string]struct{ Data []byte } `json:"_attachments"`
	}
	err := json.Unmarshal(body, &upload)
	for _, manifest := range upload.Versions {
		if url := manifest.Repository.URL; url != "git+"+repository+".git" {
			return fmt.Errorf("repository.url is %q, but the package comes from %s", url, repository)
		}
	}
	for _, attachment := range upload.Attachments {
		err = errors.Join(err, checkNPMEntries(attachment.Data))
	}
	return err
}

func checkNPMEntries(tarball []byte) error {
	plain, err := gzip.NewReader(bytes.NewReader(tarball))
	if err != nil {
		return err
	}
	entries := tar.NewReader(plain)
	for {
		switch h, err := entries.Next(); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case h.Typeflag != tar.TypeReg || !strings.HasPrefix(h.Name, "package/"):
			return fmt.Errorf("%s is not a regular file of the package", h.Name)
		}
	}
}
