package controller

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/base/lists"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
)

// OpType is an operation on a configuration key.
type OpType int8

// The operations, with their numbers on the wire.
const (
	OpSet      OpType = 0
	OpDelete   OpType = 1
	OpAppend   OpType = 2
	OpSubtract OpType = 3
)

// ConfigOp is one operation on one key; Value is not used by OpDelete.
type ConfigOp struct {
	Key   string
	Op    OpType
	Value *string
}

// AlterResource holds the operations on one resource. Either all of them are applied, or none.
type AlterResource struct {
	Resource metadata.ConfigResource
	Ops      []ConfigOp
}

// IncrementalAlterConfigs changes single configuration keys. Its result is an
// [AlterConfigsResult].
type IncrementalAlterConfigs struct {
	Resources    []AlterResource
	ValidateOnly bool
	Direct       bool // the client has sent the request to the controller, so no broker has validated it
}

// ReplaceConfigs is the whole new configuration of one resource.
type ReplaceConfigs struct {
	Resource metadata.ConfigResource
	Configs  []ConfigEntry
}

// AlterConfigs replaces configurations. Omitted keys revert to their defaults. Its result is an [AlterConfigsResult].
type AlterConfigs struct {
	Resources    []ReplaceConfigs
	ValidateOnly bool
	Direct       bool // see IncrementalAlterConfigs
}

// AlterConfigsResult lists the resources in the order of the command.
type AlterConfigsResult struct {
	Resources []AlteredResource
}

// AlteredResource is the outcome for one resource.
type AlteredResource struct {
	Resource metadata.ConfigResource
	Err      *Error
}

func (c IncrementalAlterConfigs) decide(d *decider) (any, error) {
	resources := make([]metadata.ConfigResource, len(c.Resources))
	for i, r := range c.Resources {
		resources[i] = r.Resource
	}
	return d.alterAll(resources, c.ValidateOnly, c.Direct, func(i int) ([]metadata.Record, error) {
		if err := CheckConfigOps(c.Resources[i].Ops); err != nil {
			return nil, err
		}
		return d.alterConfig(resources[i], c.Resources[i].Ops, false)
	})
}

func (c AlterConfigs) decide(d *decider) (any, error) {
	resources := make([]metadata.ConfigResource, len(c.Resources))
	for i, r := range c.Resources {
		resources[i] = r.Resource
	}
	return d.alterAll(resources, c.ValidateOnly, c.Direct, func(i int) ([]metadata.Record, error) {
		ops := make([]ConfigOp, len(c.Resources[i].Configs))
		for k, entry := range c.Resources[i].Configs {
			ops[k] = ConfigOp{entry.Key, OpSet, entry.Value}
		}
		if err := CheckConfigOps(ops); err != nil {
			return nil, err
		}
		return d.replaceConfig(resources[i], ops)
	})
}

// alterAll processes each resource separately and rejects duplicates.
func (d *decider) alterAll(resources []metadata.ConfigResource, validateOnly, direct bool,
	alter func(i int) ([]metadata.Record, error)) (any, error) {
	count := map[metadata.ConfigResource]int{}
	for _, r := range resources {
		count[r]++
	}
	var res AlterConfigsResult
	for i, r := range resources {
		out := AlteredResource{Resource: r}
		switch {
		case count[r] > 1:
			out.Err = reject(ErrInvalidRequest, "Each resource must appear at most once.")
		case !storable(r.Type):
			out.Err = reject(ErrInvalidRequest, "Unknown resource type %d", r.Type)
		default:
			records, err := alter(i)
			if out.Err = asError(cmp.Or(err, d.checkCordon(r, records, direct)), ErrInvalidConfig); out.Err == nil {
				d.records = append(d.records, records...)
			}
		}
		res.Resources = append(res.Resources, out)
	}
	clearELRs := d.clearELRAsNeeded(d.records)
	d.electBeforeClearELR(clearELRs)
	d.records = append(d.records, clearELRs...)
	d.dryRun = validateOnly
	return res, nil
}

func storable(t metadata.ResourceType) bool {
	switch t {
	case metadata.ResourceTopic, metadata.ResourceBroker, metadata.ResourceClientMetrics, metadata.ResourceGroup:
		return true
	}
	return false
}

// CheckConfigOps rejects duplicate keys and null values.
func CheckConfigOps(ops []ConfigOp) error {
	seen := map[string]bool{}
	var nulls []string
	for _, op := range ops {
		if seen[op.Key] {
			return reject(ErrInvalidRequest, "Error due to duplicate config keys")
		}
		seen[op.Key] = true
		if op.Op != OpDelete && op.Value == nil {
			nulls = append(nulls, op.Key)
		}
	}
	if nulls != nil {
		return reject(ErrInvalidRequest, "Null value not supported for : %s", strings.Join(nulls, ", "))
	}
	return nil
}

// alterConfig returns the records that apply the operations to one resource. isNew means that the same command creates
// the resource.
func (d *decider) alterConfig(r metadata.ConfigResource, ops []ConfigOp, isNew bool) ([]metadata.Record, error) {
	var changes []*metadata.ConfigRecord
	for _, op := range ops {
		current := storedValue(d.Image, r, op.Key)
		value, err := applyOp(r, op, current)
		if err != nil {
			return nil, err
		}
		// As in Kafka, a broker config is written even if its value is unchanged, so that the broker reloads it, for example
		// a renewed keystore (KAFKA-14136).
		if r.Type == metadata.ResourceBroker || !equalValues(current, value) {
			changes = append(changes, configRecord(r, op.Key, value))
		}
	}
	return d.checkedChanges(r, changes, nil, isNew)
}

// applyOp returns the new value of a key, or nil when it has none.
func applyOp(r metadata.ConfigResource, op ConfigOp, current *string) (*string, error) {
	before := map[string]string{}
	if current != nil {
		before[op.Key] = *current
	}
	change := config.Change{Name: op.Key, Op: config.Op(op.Op)}
	if op.Value != nil {
		change.Value = *op.Value
	}
	value, present, err := config.Apply(config.ResourceType(r.Type), before, change)
	if err != nil {
		return nil, fromConfigError(err)
	}
	if !present {
		return nil, nil
	}
	return &value, nil
}

// replaceConfig returns the records that make ops, all of them OpSet, the whole
// configuration of a resource.
func (d *decider) replaceConfig(r metadata.ConfigResource, ops []ConfigOp) ([]metadata.Record, error) {
	var changes, removals []*metadata.ConfigRecord
	named := map[string]bool{}
	for _, op := range ops {
		named[op.Key] = true
		current := storedValue(d.Image, r, op.Key)
		if r.Type == metadata.ResourceBroker || !equalValues(current, op.Value) {
			changes = append(changes, configRecord(r, op.Key, op.Value))
		}
	}
	for key := range d.Image.Config(r).All() {
		// Unknown keys are kept, because a client cannot read them and so could not have sent them again.
		if !named[key] && !config.ResourceType(r.Type).IsUnknownKey(key) {
			removals = append(removals, configRecord(r, key, nil))
		}
	}
	return d.checkedChanges(r, changes, removals, false)
}

func configRecord(r metadata.ConfigResource, key string, value *string) *metadata.ConfigRecord {
	return &metadata.ConfigRecord{ResourceType: r.Type, ResourceName: r.Name, Name: key, Value: value}
}

func storedValue(i *metadata.Image, r metadata.ConfigResource, key string) *string {
	if v, ok := i.Config(r).Get(key); ok {
		return &v
	}
	return nil
}

func equalValues(a, b *string) bool {
	return a == nil && b == nil || a != nil && b != nil && *a == *b
}

// checkedChanges checks what the configuration would be after the changes and
// removals, and returns their records.
func (d *decider) checkedChanges(r metadata.ConfigResource, changes, removals []*metadata.ConfigRecord,
	isNew bool) ([]metadata.Record, error) {
	before := d.Image.Config(r).Map()
	after := maps.Clone(before)
	var records []metadata.Record
	for _, c := range slices.Concat(changes, removals) {
		if err := d.checkMinISR(c); err != nil {
			return nil, err
		}
		switch {
		case c.Value == nil:
			delete(after, c.Name)
		case len(*c.Value) > maxConfigValue:
			return nil, reject(ErrInvalidConfig, "The configuration value cannot be added because it exceeds the maximum "+
				"value size of %d bytes.", maxConfigValue)
		default:
			after[c.Name] = *c.Value
		}
		records = append(records, metadata.Record{Body: c})
	}
	if err := d.Validate(d.Image.OldestRelease(), r, after, before); err != nil {
		return nil, asError(err, ErrInvalidConfig)
	}
	if !isNew {
		if err := d.checkExists(r); err != nil {
			return nil, err
		}
	}
	return records, nil
}

const (
	maxConfigValue = 32767
	minISRKey      = "min.insync.replicas"
	cordonKey      = "cordoned.log.dirs"
	uncleanKey     = "unclean.leader.election.enable"
)

// checkMinISR keeps min.insync.replicas the same for all brokers and always set, as long as eligible leader replicas
// depend on it (KIP-966).
func (d *decider) checkMinISR(c *metadata.ConfigRecord) error {
	if c.Name != minISRKey || c.ResourceType != metadata.ResourceBroker || !d.elrEnabled() {
		return nil
	}
	if c.ResourceName != "" {
		return reject(ErrInvalidConfig, "Broker-level min.insync.replicas cannot be altered while ELR is enabled.")
	}
	if c.Value == nil {
		return reject(ErrInvalidConfig, "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.")
	}
	return nil
}

// checkCordon rejects a change of cordoned.log.dirs in two cases: if the metadata version is too old for it to have an
// effect, and if it adds paths that no broker has validated. Unlike in Kafka, a stored value can be kept, reduced or
// deleted at any metadata version.
func (d *decider) checkCordon(r metadata.ConfigResource, records []metadata.Record, direct bool) error {
	for _, rec := range records {
		c, ok := rec.Body.(*metadata.ConfigRecord)
		if !ok || r.Type != metadata.ResourceBroker || c.Name != cordonKey || c.Value == nil {
			continue
		}
		current, stored := d.Image.Config(r).Get(cordonKey)
		adds := len(lists.Without(config.SplitList(config.Trim(*c.Value)), config.SplitList(config.Trim(current)))) > 0
		switch {
		case !metadata.SupportsCordonedDirectories(d.level) && (adds || !stored):
			return reject(ErrInvalidConfig, "The %s configuration value cannot be set because it requires "+
				"metadata.version >= 4.3-IV0", cordonKey)
		case direct && adds: // the two spaces are in Kafka's text
			return reject(ErrInvalidConfig, "When updating %s via controllers,  the new value must be a subset of the "+
				"current configuration value.", cordonKey)
		}
	}
	return nil
}

// checkExists rejects topics and brokers that do not exist.
func (d *decider) checkExists(r metadata.ConfigResource) error {
	switch {
	case r.Type == metadata.ResourceTopic && d.Image.Topic(r.Name) == nil:
		return reject(ErrUnknownTopic, "The topic '%s' does not exist.", r.Name)
	case r.Type == metadata.ResourceBroker && r.Name != "":
		id, err := strconv.ParseInt(r.Name, 10, 32)
		if err != nil {
			return reject(ErrInvalidRequest, "Invalid broker name %s", r.Name)
		}
		if d.Image.Broker(int32(id)) == nil && !d.isController(int32(id)) {
			return reject(ErrBrokerNotRegistered, "No node with id %d found.", id)
		}
	}
	return nil
}

// clearELRAsNeeded returns the records that clear the eligible leader replicas of topics whose min.insync.replicas
// changes. With a lower value, the high watermark may advance without those replicas. A change of the cluster's default
// clears all topics.
func (d *decider) clearELRAsNeeded(records []metadata.Record) []metadata.Record {
	if !d.elrEnabled() {
		return nil
	}
	var out []metadata.Record
	for _, rec := range records {
		c, ok := rec.Body.(*metadata.ConfigRecord)
		if !ok || c.Name != minISRKey {
			continue
		}
		clearELR := &metadata.ClearELRRecord{}
		if c.ResourceType == metadata.ResourceTopic {
			clearELR.TopicName = c.ResourceName
		}
		out = append(out, metadata.Record{Body: clearELR})
	}
	return out
}
