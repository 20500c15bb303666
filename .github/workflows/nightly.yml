# Tries new cases: runs each part of "make test-full" with a fresh seed, and looks for known vulnerabilities.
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
  test-full:
    strategy:
      fail-fast: false
      matrix:
        part: [live, interop, clusters, faults, hangs, day, overload, power, versions-early, versions-3, versions-4,
               packages, builds, fuzz, seeds, overlaps, models, histories, soak, newest, upstream, guest, mutants, race,
               portable, scale]
    uses: ./.github/workflows/make.yml
    with:
      arguments: test-full PART=${{ matrix.part }}
      seed: ${{ inputs.seed || '' }}
      minutes: 150

  vulncheck:
    uses: ./.github/workflows/make.yml
    with:
      arguments: vulncheck
      seed: ""
      minutes: 30
