package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/logdir"
)

const cordonKey = "cordoned.log.dirs"

var cordonedBroker = metadata.ConfigResource{Type: metadata.ResourceBroker, Name: "2"}

// cordonRequest deletes the config if value is nil.
func cordonRequest(value *string, incremental, validateOnly bool) kmsg.Request {
	if incremental {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: cordonKey, Value: value}
		if value == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		return &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly,
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker,
				ResourceName: cordonedBroker.Name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change}}}}
	}
	r := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: cordonedBroker.Name}
	if value != nil {
		r.Configs = []kmsg.AlterConfigsRequestResourceConfig{{Name: cordonKey, Value: value}}
	}
	return &kmsg.AlterConfigsRequest{ValidateOnly: validateOnly, Resources: []kmsg.AlterConfigsRequestResource{r}}
}

func (s *testController) cordon(request kmsg.Request, direct bool) *controller.Error {
	if direct {
		return configOutcomes(ask[kmsg.Response](s.testBroker, request))[cordonedBroker]
	}
	response := request.ResponseKind()
	s.must(response.ReadFrom(ask[*kmsg.EnvelopeResponse](s.testBroker, enveloped(request, superUser)).ResponseData[4:]))
	return configOutcomes(response)[cordonedBroker]
}

func TestControllerChecksCordons(t *testing.T) {
	for what, c := range map[string]struct {
		level            int16
		stored           string
		value            *string
		direct, accepted bool
	}{
		"forwarded":       {30, "", new("*"), false, true},
		"direct, added":   {30, "/a", new("/a,/typo"), true, false},
		"direct, reduced": {30, "/a, /b", new("/b"), true, true},
		"direct, empty":   {30, "", new(""), true, true},
		"direct, deleted": {30, "*", nil, true, true},
		"4.2, set":        {29, "", new("*"), false, false},
		"4.2, empty":      {29, "", new(""), false, false},
		"4.2, added":      {29, "/a", new("/a,/b"), false, false},
		"4.2, kept":       {29, "/a", new("/a"), false, true},
		"4.2, deleted":    {29, "/a", nil, false, true},
	} {
		for _, incremental := range []bool{false, true} {
			s := newTestController(t)
			s.bootstrap = []metadata.Record{{Body: &metadata.FeatureLevelRecord{Name: "metadata.version",
				FeatureLevel: c.level}}}
			if c.stored != "" {
				s.bootstrap = append(s.bootstrap, metadata.Record{Body: &metadata.ConfigRecord{
					ResourceType: cordonedBroker.Type, ResourceName: cordonedBroker.Name, Name: cordonKey, Value: &c.stored}})
			}
			s.lead()
			for _, validateOnly := range []bool{true, false} {
				err := s.cordon(cordonRequest(c.value, incremental, validateOnly), c.direct)
				after, _ := s.Image().Config(cordonedBroker).Get(cordonKey)
				if (err == nil) != c.accepted || err != nil && (code(err) != kerr.InvalidConfig.Code || after != c.stored) {
					t.Errorf("%s, incremental %t, validate only %t: %v, stored %q", what, incremental, validateOnly, err, after)
				}
			}
		}
	}
}

func TestCordonIsDescribedOnlyIfTheControllerKnowsIt(t *testing.T) {
	for level, want := range map[int16]bool{29: false, 30: true} {
		w := newTestBroker(t)
		w.replay(&metadata.FeatureLevelRecord{Name: "metadata.version", FeatureLevel: level})
		w.Dirs.Configure(logdir.DynamicSettings{Cordoned: []string{"/data"}})
		r := ask[*kmsg.DescribeLogDirsResponse](w, newest(kmsg.NewPtrDescribeLogDirsRequest()))
		if r.Dirs[0].IsCordoned != want {
			t.Errorf("level %d: %+v", level, r.Dirs)
		}
	}
}
