// Package pair starts the two servers that the tests compare: Kafka and Tidemark, each over an empty directory.
package pair

import (
	"os"
)

// TwinEnv is the environment variable that makes Kafka play Tidemark's part as well: it tests the tests, for two
// Kafkas must pass every comparison.
const TwinEnv = "TIDEMARK_TWIN"

// Twin reports whether Kafka plays both parts.
func Twin() bool { return os.Getenv(TwinEnv) != "" }
