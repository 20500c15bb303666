package logdir

import (
	"tidemark/internal/layout"
)

// MetadataFolder is the old name of layout.MetadataFolder.
const MetadataFolder = layout.MetadataFolder
