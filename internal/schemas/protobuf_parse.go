package schemas

import (
	"errors"
	"fmt"
	"strings"
	"text/scanner"

	"github.com/emicklei/proto"
)

const maxProtoBytes = 1 << 20

// parseProto guards the parser, because a schema comes from a producer and must not end the process.
func parseProto(text string) (file *proto.Proto, err error) {
	if len(text) > maxProtoBytes {
		return nil, errors.New("it is larger than 1 MiB")
	}
	if nestsTooDeeply(text) {
		return nil, errDeep
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("it is not a valid .proto file: %v", p)
		}
	}()
	if file, err = proto.NewParser(strings.NewReader(text)).Parse(); err != nil {
		return nil, fmt.Errorf("it is not a valid .proto file: %.200q", err.Error())
	}
	return file, nil
}

// nestsTooDeeply counts open brackets and minus signs in a row. The parser recurses for both, without a limit.
func nestsTooDeeply(text string) bool {
	s := new(scanner.Scanner).Init(strings.NewReader(text))
	s.Error = func(*scanner.Scanner, string) {} // the parser reports them
	for brackets, signs := 0, 0; brackets+signs <= maxDepth; {
		switch s.Scan() {
		case scanner.EOF:
			return false
		case '{', '[':
			brackets++
		case '}', ']':
			brackets = max(brackets-1, 0)
		case '-':
			signs++
		default:
			signs = 0
		}
	}
	return true
}
