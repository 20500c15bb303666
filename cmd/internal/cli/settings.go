package cli

import (
	"os"

	"golang.org/x/sys/unix"
)

// MergeOption sets key to the value of an option, unless the key is set and the option was left out.
func MergeOption(p Properties, key string, o *Option) error {
	if _, said := p[key]; said && !o.Has() {
		return nil
	}
	text, err := o.Value()
	if err != nil {
		return err
	}
	if o.Type != "" {
		if _, err := o.Int(); err != nil {
			return err
		}
	}
	p[key] = text
	return nil
}

// IsTerminal reports whether a stream is a terminal.
func IsTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ)
	return err == nil
}
