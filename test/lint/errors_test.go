package lint

import (
	"go/ast"
	"go/types"
	"testing"
)

// handlers is the package that turns errors into the codes of the wire.
const handlers = "internal/serve/api"

// belowHandlers are the packages whose errors may come up to a handler, from the module's root.
var belowHandlers = []string{
	"vfs", "record", "internal/kafka/wire", "internal/kafka/protocol", "internal/kafka/metadata",
	"internal/storage/index", "internal/storage/format/checkpoint", "internal/storage/format/producerstate",
	"internal/storage/segment", "internal/storage/commitlog", "internal/storage/jobs/cleaner", "internal/storage/logdir",
	"internal/security/auth",
	"internal/config", "internal/cluster/metadata/controller", "internal/cluster/metadata/quorum",
	"internal/cluster/replica", "internal/storage/integrity/selfheal",
	"internal/coordinators/group", "internal/coordinators/group/stored", "internal/coordinators/txn",
	"internal/coordinators/coordinator", "internal/cluster/metadata/active",
}

// neverAnswered are the errors that no client can meet, and why. UNKNOWN_SERVER_ERROR would be the response.
var neverAnswered = map[string]string{
	"quorum.ErrVoter":                    "stops the broker",
	"quorum.ErrOtherVoters":              "start only",
	"checkpoint.ZooKeeperError":          "start only",
	"vfs.ErrLocked":                      "start only",
	"vfs.LockedError":                    "start only",
	"record.ErrOffset":                   "of the caller of a builder",
	"record.ErrBatchFull":                "of the caller of a builder; as undecodable from a message set",
	"record.ErrShort":                    "of the caller of a parser",
	"record.ErrTooLarge":                 "as commitlog.ErrMessageTooLarge",
	"record.CodecError":                  "Kafka answers UNKNOWN_SERVER_ERROR",
	"record.ReadError":                   "the disk's, which segment unwraps",
	"wire.ErrShort":                      "malformed requests close the connection",
	"wire.ErrVarint":                     "malformed requests close the connection",
	"wire.ErrLength":                     "malformed requests close the connection",
	"wire.ErrTag":                        "malformed requests close the connection",
	"segment.ErrChanged":                 "is commitlog.ErrChanged",
	"commitlog.ErrEpochsInDoubt":         "always comes with replica.ErrAwaitingRepair",
	"selfheal.LossRefusedError":          "its only handler sets the code",
	"selfheal.NoCopyError":               "becomes part of a loss report",
	"selfheal.SpaceError":                "wraps ErrDiskFull",
	"coordinator.ErrRecordsLost":         "wraps txn.ErrAbortable",
	"commitlog.ErrRemote":                "the handler repeats the call with remote storage",
	"logdir.IdentityError":               "start only",
	"index.ErrFull":                      "rolls the segment",
	"segment.ErrNotInLog":                "of a key index build, which skips the segment",
	"segment.ErrSeal":                    "the seal is void, its segment is checked",
	"segment.ErrRemoteUnusable":          "always comes with ErrRemoteFailed",
	"index.CorruptError":                 "the index is rebuilt",
	"index.OrderError":                   "of the caller of an index",
	"index.RangeError":                   "rolls the segment",
	"checkpoint.MalformedError":          "start only",
	"producerstate.CorruptSnapshotError": "start only",
	"producerstate.UnknownTxnError":      "a broken invariant",
	"commitlog.ErrOffsetsOutOfOrder":     "follower only",
	"commitlog.ErrUnexpectedOffset":      "follower only",
	"selfheal.DivergedError":             "follower only",
	"commitlog.AppendError":              "wraps its reason",
	"logdir.ErrUnknownPartition":         "a broken invariant",
	"logdir.NameError":                   "start only",
	"logdir.SharedDirError":              "start only",
	"protocol.MalformedError":            "closes the connection",
	"metadata.UnknownRecordError":        "start only",
	"metadata.MalformedRecordError":      "start only",
	"metadata.ReplayError":               "a broken invariant",
	"config.GuardError":                  "start only",
	"config.Error":                       "wraps its kind",
	"config.ErrIgnored":                  "only logged",
	"controller.Error":                   "wraps its reason",
	"stored.ErrUnknownRecord":            "loading only",
	"txn.ErrUnknownKey":                  "loading only",
}

// Every error that a package below the handlers exports has a code, or a reason why it needs none.
func TestEveryErrorHasACode(t *testing.T) {
	p := loadProgram(t)
	mapped, found := p.mappedErrors(), map[string]bool{}
	for _, dir := range belowHandlers {
		pkg := p.packages[module+"/"+dir]
		if pkg == nil {
			t.Fatalf("belowHandlers names %s, which is no package", dir)
		}
		for _, object := range exportedErrors(pkg) {
			name := pkg.Name() + "." + object.Name()
			found[name] = true
			_, excused := neverAnswered[name]
			switch {
			case !mapped[object] && !excused:
				t.Errorf("%s has no code: add it to %s/errors.go, or to neverAnswered with a reason", name, handlers)
			case mapped[object] && excused:
				t.Errorf("%s has a code, and is said to need none", name)
			}
		}
	}
	for name := range neverAnswered {
		if !found[name] {
			t.Errorf("neverAnswered names %s, which is no error", name)
		}
	}
}

// exportedErrors returns the exported variables and types of a package that implement error.
func exportedErrors(pkg *types.Package) []types.Object {
	anError := types.Universe.Lookup("error").Type().Underlying().(*types.Interface)
	var out []types.Object
	for _, name := range pkg.Scope().Names() {
		object := pkg.Scope().Lookup(name)
		if object.Exported() &&
			(types.Implements(object.Type(), anError) || types.Implements(types.NewPointer(object.Type()), anError)) {
			out = append(out, object)
		}
	}
	return out
}

// mappedErrors returns the variables that stand in a value of the handlers' type errorCode, and the types that their
// function isA is instantiated with.
func (p *program) mappedErrors() map[types.Object]bool {
	api := p.syntax[module+"/"+handlers]
	scope := p.packages[module+"/"+handlers].Scope()
	row, isA := scope.Lookup("errorCode").Type(), scope.Lookup("isA")
	out := map[types.Object]bool{}
	note := func(x ast.Node) {
		for n := range ast.Preorder(x) {
			if name, ok := n.(*ast.Ident); ok {
				out[api.info.Uses[name]] = true
			}
		}
	}
	for _, file := range api.files {
		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.CompositeLit:
				if api.info.TypeOf(n) == row {
					note(n)
				}
			case *ast.IndexExpr:
				if name, ok := n.X.(*ast.Ident); ok && api.info.Uses[name] == isA {
					note(n.Index)
				}
			}
		}
	}
	return out
}
