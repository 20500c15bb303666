package s3

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"tidemark/internal/storage/tier/bucket"
)

// errNotS3 is wrapped by the error for a response that a gateway or another server has sent in place of the store.
var errNotS3 = errors.New("the response is not from an S3-compatible service")

// checkObject rejects a successful response to GetObject that does not carry an object. A static maintenance page can
// have an ETag and a modification time too, but its content type gives it away. Not all stores add headers of their
// own, and a tool that copies a bucket may label a .log object as text.
func checkObject(response *http.Response) error {
	h := response.Header
	kind := strings.ToLower(h.Get("Content-Type"))
	isText := strings.HasPrefix(kind, "text/") || strings.Contains(kind, "json") || strings.Contains(kind, "xml")
	isForeignText := isText && !hasStoreHeader(h) && h.Get("Content-Range") == ""
	if h.Get("Last-Modified") == "" || strings.Contains(kind, "html") || isForeignText {
		return notS3(response)
	}
	return nil
}

// checkResponse rejects a non-object response that claims success or a missing key, but does not look like S3's.
// minio-go relies on the status alone: it turns any 404 into NoSuchKey, and an HTML page into an empty listing. The
// body is replaced by an in-memory copy.
func checkResponse(r *http.Request, response *http.Response) error {
	body, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	valid := true
	isError := rootElement(body) == "Error"
	switch status := response.StatusCode; {
	case status/100 == 2 && isError:
		response.StatusCode = http.StatusBadRequest // makes minio-go parse the S3 error code
	case status/100 == 2:
		valid = provesSuccess(r, response, body)
	case status == http.StatusNotFound:
		valid = isError && xml.Unmarshal(body, new(struct{})) == nil
	case status == http.StatusRequestedRangeNotSatisfiable:
		valid = isError || hasStoreHeader(response.Header)
	}
	if !valid {
		return notS3(response)
	}
	return nil
}

// provesSuccess reports whether a 2xx response has the form that S3 uses for the request. It compares only a prefix of
// the root element's name, because stores differ in the suffix.
func provesSuccess(r *http.Request, response *http.Response, body []byte) bool {
	if response.StatusCode != http.StatusOK {
		return r.Method == http.MethodDelete && response.StatusCode == http.StatusNoContent
	}
	root := rootElement(body)
	empty := len(bytes.TrimSpace(body)) == 0
	switch query := r.URL.Query(); {
	case r.Method == http.MethodPut: // an ETag need not be the MD5 of the object, but it is never a weak one
		tag := response.Header.Get("ETag")
		return empty && strings.Trim(tag, `"`) != "" && !strings.HasPrefix(tag, "W/")
	case r.Method == http.MethodDelete:
		return empty && hasStoreHeader(response.Header)
	case r.Method == http.MethodPost && query.Has("uploads"):
		return strings.HasPrefix(root, "InitiateMultipartUpload")
	case r.Method == http.MethodPost:
		return strings.HasPrefix(root, "CompleteMultipartUpload")
	case query.Has("uploads"):
		return strings.HasPrefix(root, "ListMultipartUploads")
	default:
		return strings.HasPrefix(root, "ListBucket")
	}
}

// rootElement returns the name of the first element of an XML document, or "".
func rootElement(body []byte) string {
	for decoder := xml.NewDecoder(bytes.NewReader(body)); ; {
		token, err := decoder.Token()
		if err != nil {
			return ""
		}
		if start, ok := token.(xml.StartElement); ok {
			return start.Name.Local
		}
	}
}

func hasStoreHeader(h http.Header) bool {
	for name := range h {
		if strings.HasPrefix(name, "X-Amz-") && !strings.HasPrefix(name, "X-Amz-Cf-") || // the latter are CloudFront's
			strings.HasPrefix(name, "X-Goog-") {
			return true
		}
	}
	return false
}

// notS3 returns the error for a response from another server. It does not quote the body, which may repeat the request
// with its credentials.
func notS3(response *http.Response) error {
	return fmt.Errorf("%w (status %d, content type %.60q)", errNotS3, response.StatusCode,
		response.Header.Get("Content-Type"))
}

// expirationOf parses a header of the form: expiry-date="Fri, 21 Dec 2012 00:00:00 GMT", rule-id="name".
func expirationOf(h http.Header) (bucket.Expiration, bool) {
	field := func(name string) string {
		_, rest, _ := strings.Cut(h.Get("X-Amz-Expiration"), name+`="`)
		value, _, _ := strings.Cut(rest, `"`)
		return value
	}
	date, err := http.ParseTime(field("expiry-date"))
	return bucket.Expiration{Time: date, Rule: field("rule-id")}, err == nil
}
