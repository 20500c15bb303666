# Tries new cases: runs the long tests with a fresh seed, and looks for known vulnerabilities.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: Seed of an earlier run, to repeat it
        type: string

permissions:
  contents: read

jobs:
  make:
    name: make ${{ matrix.verb }}
    strategy:
      fail-fast: false
      matrix:
        verb: [vulncheck, test-long, race, fuzz, test-oracle-long, test-rescue, test-queues, test-versions, test-cluster-long, test-dist-long]
    uses: ./.github/workflows/make.yml
    with:
      verb: ${{ matrix.verb }}
      seed: ${{ inputs.seed || '' }}
      fuzztime: 1m
      minutes: 300
