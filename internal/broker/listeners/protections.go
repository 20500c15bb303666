package listeners

import (
	"fmt"
	"strings"

	"tidemark/internal/config"
)

// checkProtections rejects a listener that would run without a protection that its configs ask for.
func (s *Set) checkProtections(l config.Listener) error {
	own := s.secured.OfListener(l.Name)
	if l.UsesTLS() || l.UsesSASL() {
		if err := own.CheckPlaceholders(); err != nil {
			return err
		}
	}
	key := own.OwnKey(clientAuthKey)
	mode, _ := s.tlsSettings(s.secured, l)(clientAuthKey)
	switch given := own.KeyInAnyCase(clientAuthKey, "required"); {
	case given == "":
	case !l.UsesTLS():
		return fmt.Errorf("%s is required, but clients would need no certificate, because the listener does not use "+
			"TLS: choose SSL or SASL_SSL for it, or remove the config", given)
	case !strings.EqualFold(config.Trim(mode), "required"):
		return fmt.Errorf("%s is required, but clients would need no certificate, because the listener's name must be "+
			"in lower case: write %s", given, key)
	}
	return nil
}
