# Checks each change with the make verbs of .ci/run, on all packages and platforms, and with "cross" and "fuzz". The seed
# is fixed, so a failure belongs to the change.
name: Change

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  make:
    name: make ${{ matrix.verb }}
    strategy:
      fail-fast: false
      matrix:
        verb: [test, lint, cross, test-long, race, fuzz, test-oracle, test-cluster, test-dist]
    uses: ./.github/workflows/make.yml
    with:
      verb: ${{ matrix.verb }}
      seed: "1"
      fuzztime: 1000x
      minutes: 60
