package admin

import (
	"context"
	"errors"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/survey"
	"tidemark/internal/observe/web"
	"tidemark/internal/observe/why"
)

// askConfigs asks for the configs of a topic. Only a broker can respond, because its own settings give the defaults.
const askConfigs noderpc.Kind[configsRequest, []web.Config] = "topic-configs"

type configsRequest struct {
	Topic string `json:"Topic"`
}

// webCluster implements [web.Cluster].
type webCluster struct{ p *Port }

func newWebCluster(p *Port) webCluster {
	c := webCluster{p}
	askConfigs.Handle(p.o.Mux, c.describeTopic)
	return c
}

func (c webCluster) Survey(ctx context.Context, scope survey.Scope) *survey.Cluster {
	return c.p.surveyor.TakeFor(ctx, scope)
}

func (c webCluster) Explain(ctx context.Context, q why.Question) (*why.Report, error) {
	return c.p.explain(ctx, q)
}

func (c webCluster) Configs(ctx context.Context, broker int32, topic string) ([]web.Config, error) {
	return askConfigs.Call(ctx, c.p.o.Mux, broker, configsRequest{topic})
}

func (c webCluster) describeTopic(_ context.Context, q configsRequest) (configs []web.Config, _ error) {
	n := c.p.node.Load()
	if n == nil {
		return nil, errors.New("the broker is starting")
	}
	entries, err := n.Settings().DescribeTopic(n.Image().Config(metadata.TopicConfigs(q.Topic)).Map())
	for _, e := range entries {
		cfg := web.Config{Name: e.Name, Secret: e.Sensitive, Source: e.Source, Doc: e.Doc}
		if e.Value != nil && !e.Sensitive {
			cfg.Value = *e.Value
		}
		if len(e.Synonyms) > 0 && e.Synonyms[0].Name != e.Name {
			cfg.Key = e.Synonyms[0].Name
		}
		configs = append(configs, cfg)
	}
	return configs, err
}
