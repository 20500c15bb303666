# Run by "make lint" with the version that tools/go.mod pins. The order of layers, sizes of functions and files, and
# what may touch the clock or the disk are tests in test/lint.
version: "2"

run:
  build-tags: [oracle, long, dist, cluster]

linters:
  default: none
  enable:
    - depguard
    - errcheck
    - errorlint
    - govet
    - ineffassign
    - misspell
    - nolintlint
    - staticcheck
    - unconvert
    - unused
  settings:
    depguard:
      rules:
        everywhere:
          list-mode: lax
          files: [$all, "!**/example_test.go"]
          deny:
            - {pkg: io/ioutil, desc: use io and os}
            - {pkg: log$, desc: use log/slog}
            - {pkg: github.com/pkg/errors, desc: use errors and fmt.Errorf}
        wire-errors:
          list-mode: lax
          # A fetcher is a client of the protocol.
          files: ["**/vfs/**", "**/record/**", "**/internal/storage/**", "**/internal/cluster/replica/**", "!**/internal/cluster/replica/fetcher*.go", "!$test"]
          deny:
            - {pkg: github.com/twmb/franz-go/pkg/kerr, desc: the storage knows no error codes of the wire}
            - {pkg: github.com/twmb/franz-go/pkg/kmsg, desc: the storage knows no messages of the wire}
    nolintlint:
      require-explanation: true
      require-specific: true
    staticcheck:
      # Not: comments that begin with the name (test/lint asks for comments), and matters of taste.
      checks: [all, -QF1001, -QF1008, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022]
  exclusions:
    presets: [std-error-handling]
    rules:
      - path: _test\.go
        linters: [errorlint]

formatters:
  enable: [gofmt]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
