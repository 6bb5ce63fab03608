# Run by .ci/run, which also runs go vet. A linter is enabled only if its findings are nearly
# always mistakes; matters of taste are left to reviewers.
version: "2"

linters:
  default: none
  enable:
    - errcheck     # errors are handled or discarded explicitly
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
    - revive       # doc comments on packages and exported names
    - staticcheck
    - testifylint
    - unconvert
    - unused
    - usestdlibvars
    - usetesting   # t.Context, t.TempDir
    - wastedassign
  settings:
    errcheck:
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln] # a failure to print cannot be reported
    errorlint:
      # Ops and the engine return most sentinels unwrapped, and hot paths compare them with ==
      # to avoid the cost of errors.Is.
      comparison: false
    gocritic:
      disabled-checks: [mapKey] # keys of test tables have spaces on purpose
    modernize:
      disable:
        - embedlit       # the name of an embedded struct groups the fields of a literal
        - slicesbackward # an index loop is as clear as the iterator
        - stringsbuilder # as concat-loop below: tests join a few short strings
    nolintlint:
      require-explanation: true
      require-specific: true
    perfsprint:
      # Report only Errorf without a verb.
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
        - -ST1020 # one comment may describe several names
        - -ST1021
        - -ST1022
    testifylint:
      # Only checks that find assertions weaker than they appear, not stylistic ones.
      disable-all: true
      enable: [bool-compare, error-is-as, error-nil, expected-actual, go-require, nil-compare, useless-assert]
  exclusions:
    rules:
      - path: internal/test/interop/
        linters: [staticcheck]
        text: SA1019 # deprecated commands are tested while clients offer them
      - linters: [errcheck]
        source: '^\s*<-' # a receive only waits, and staticcheck rejects its assignment to _
      - linters: [staticcheck]
        text: 'SA1019: .*/s2\.' # S2 is a part of the snapshot format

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
