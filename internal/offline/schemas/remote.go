package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"
)

// A GetFunc requests a path of a registry's REST API, and decodes the JSON response. It must be safe for concurrent
// use.
type GetFunc func(path string, response any) error

// The errors of a [GetFunc] that concern only one request. After any other, a Registry requests no further schemas.
var (
	ErrNotFound  = errors.New("not found")
	ErrForbidden = errors.New("access denied")
)

const (
	// maxMisses limits the requests for binary data that only looks like the wire format. The list of all schemas then
	// replaces them.
	maxMisses = 100
	// maxNewerIDs is how many ids after that list are still requested, because they may have been registered since.
	maxNewerIDs = 1000
	// pageSchemas is the default limit of Confluent's registry.
	pageSchemas      = 1000
	parallelRequests = 8
)

// remote is the state of a Registry that reads a REST API. Registry.mu guards it.
type remote struct {
	get     GetFunc
	found   map[string]*schema // by path
	missed  map[string]error   // by path; nil if the schema does not exist
	listed  bool
	lastID  int32 // the highest id in the list
	listErr error
	err     error
}

// Connect returns a Registry that requests each schema on its first use. It fails unless get reaches a registry.
func Connect(get GetFunc) (*Registry, error) {
	// A user may be allowed only one of these requests.
	var first schema
	if err := get("/schemas/ids/1", &first); err != nil && !concernsOneRequest(err) {
		return nil, err
	}
	if first.Schema == "" {
		if err := get("/subjects", new([]string)); errors.Is(err, ErrNotFound) {
			return nil, fmt.Errorf("%w; check the port and the path of the URL", err)
		} else if err != nil {
			return nil, err
		}
	}
	return &Registry{remote: &remote{get: get, found: map[string]*schema{}, missed: map[string]error{}}}, nil
}

func concernsOneRequest(err error) bool {
	return errors.Is(err, ErrNotFound) || errors.Is(err, ErrForbidden)
}

// Err returns the failure of the REST API, if any, that has left records undecoded. r may be nil.
func (r *Registry) Err() error {
	if r == nil || r.remote == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.remote.err
}

func (r *Registry) fetchByID(id int32) error {
	return r.fetchForRecord(fmt.Sprint("/schemas/ids/", id), schema{ID: id})
}

func (r *Registry) fetchByGUID(g string) error {
	return r.fetchForRecord("/schemas/guids/"+g[:8]+"-"+g[8:12]+"-"+g[12:16]+"-"+g[16:20]+"-"+g[20:], schema{GUID: g})
}

func (r *Registry) fetchForRecord(path string, known schema) error {
	if m := r.remote; m != nil && len(m.missed) >= maxMisses {
		if err := r.fetchAll(); known.ID <= m.lastID || known.ID-m.lastID > maxNewerIDs {
			return err
		}
	}
	_, err := r.fetch(path, known)
	return err
}

func (r *Registry) fetchReference(ref reference) (*schema, error) {
	return r.fetch(versionPath(ref.Subject, ref.Version), schema{Subject: ref.Subject, Version: ref.Version})
}

func versionsPath(subject string) string { return "/subjects/" + url.PathEscape(subject) + "/versions" }

// withDeleted is part of each request by subject, because old records may still use a deleted schema.
const withDeleted = "?deleted=true"

func versionPath(subject string, number int32) string {
	return versionsPath(subject) + "/" + strconv.Itoa(int(number)) + withDeleted
}

// fetch requests a schema once, and adds it. It returns nil if there is none. known has the fields that the response
// may omit.
func (r *Registry) fetch(path string, known schema) (*schema, error) {
	m := r.remote
	if m == nil {
		return nil, nil
	}
	if err, missed := m.missed[path]; missed || m.found[path] != nil {
		return m.found[path], err
	}
	if m.err != nil {
		return nil, m.err
	}
	s := new(known)
	switch err := m.getSchema(path, s); {
	case err == nil:
		m.found[path] = s
		r.add(s)
	case errors.Is(err, ErrNotFound):
		m.missed[path] = nil
	case errors.Is(err, ErrForbidden):
		m.missed[path] = err
	default:
		m.err = err
	}
	return m.found[path], cmp.Or(m.missed[path], m.err)
}

func (m *remote) getSchema(path string, s *schema) error {
	err := m.get(path, s)
	if err == nil && s.Schema == "" {
		return fmt.Errorf("the registry's response for %s has no schema", path)
	}
	return err
}

// fetchAll adds all schemas of the REST API, once.
func (r *Registry) fetchAll() error {
	m := r.remote
	if m == nil {
		return nil
	}
	if m.listed {
		return m.listErr
	}
	all, err := m.listPages()
	if concernsOneRequest(err) { // not every registry has that request
		all, err = m.listSubjects()
	}
	if m.listed = true; err != nil {
		m.listErr = fmt.Errorf("the schemas cannot be listed: %w", err)
		return m.listErr
	}
	for i := range all {
		r.add(&all[i])
		r.listed, m.lastID = append(r.listed, &all[i]), max(m.lastID, all[i].ID)
	}
	return nil
}

// listPages continues until a page has nothing new, because a registry may lower the limit or ignore the offset.
func (m *remote) listPages() (all []schema, _ error) {
	seen := map[version]bool{}
	for offset, before := 0, -1; len(all) > before; {
		var page []schema
		if err := m.get(fmt.Sprintf("/schemas%s&offset=%d&limit=%d", withDeleted, offset, pageSchemas), &page); err != nil {
			return nil, err
		}
		offset, before = offset+len(page), len(all)
		for _, s := range page {
			if v := (version{subject: s.Subject, number: s.Version}); !seen[v] {
				seen[v], all = true, append(all, s)
			}
		}
	}
	return all, nil
}

func (m *remote) listSubjects() ([]schema, error) {
	var subjects []string
	if err := m.get("/subjects"+withDeleted, &subjects); err != nil {
		return nil, err
	}
	var all []schema
	for some := range slices.Chunk(subjects, parallelRequests) {
		var group errgroup.Group
		versions := make([][]schema, len(some))
		for i, subject := range some {
			group.Go(func() (err error) {
				versions[i], err = m.listVersions(subject)
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return nil, err
		}
		all = append(all, slices.Concat(versions...)...)
	}
	return all, nil
}

func (m *remote) listVersions(subject string) ([]schema, error) {
	var numbers []int32
	err := m.get(versionsPath(subject)+withDeleted, &numbers)
	all := make([]schema, len(numbers))
	for i := 0; i < len(all) && err == nil; i++ {
		err = m.getSchema(versionPath(subject, numbers[i]), &all[i])
	}
	return all, err
}
