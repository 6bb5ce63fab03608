# Run by .ci/run, which also runs go vet. A linter stands here when what it finds is nearly
# always a mistake; matters of taste are left to those who read a change.
version: "2"

linters:
  default: none
  enable:
    - errcheck     # an error is handled, or thrown away where one can see it
    - errorlint    # %w for a cause, errors.As for a kind
    - durationcheck
    - errname      # ErrX for sentinels, XError for types
    - gocritic
    - ineffassign
    - misspell
    - modernize    # the language of go.mod's version
    - nilerr
    - nolintlint   # an exception names its linter and its reason
    - perfsprint
    - revive       # comments on packages and on what they export
    - staticcheck
    - testifylint
    - unconvert
    - unused
    - usestdlibvars
    - usetesting   # t.Context, t.TempDir
    - wastedassign
  settings:
    errcheck:
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln] # a program that cannot print cannot say so either
    errorlint:
      # Ops and engine return their sentinels bare, and are asked with == on paths
      # where a walk along a chain of errors would cost.
      comparison: false
    gocritic:
      disabled-checks: [mapKey] # keys of test tables have spaces on purpose
    modernize:
      disable:
        - slicesbackward # an iterator is no gain where an index is at hand
        - stringsbuilder # as concat-loop below: tests join a few short strings
    nolintlint:
      require-explanation: true
      require-specific: true
    perfsprint:
      # Only what is plain wrong: Errorf without a verb.
      integer-format: false
      error-format: true
      string-format: false
      bool-format: false
      hex-format: false
      concat-loop: false
    revive:
      rules:
        - name: exported
        - name: package-comments
    staticcheck:
      checks:
        - all
        - -ST1000 # revive asks for package comments
        - -ST1003 # names follow Redis where Redis has one
        - -ST1005 # Redis's error texts have capitals and full stops
        - -ST1016
        - -ST1020 # a comment may begin with what matters
        - -ST1021
        - -ST1022
    testifylint:
      # What makes a test say less than it seems to; not which call is the finest.
      disable-all: true
      enable: [bool-compare, error-is-as, error-nil, expected-actual, go-require, nil-compare, useless-assert]
  exclusions:
    rules:
      - path: internal/test/interop/
        linters: [staticcheck]
        text: SA1019 # old commands are called as long as clients have them

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

formatters:
  enable:
    - gofmt
    - goimports
  settings:
    goimports:
      local-prefixes: [github.com/residedb/reside]
