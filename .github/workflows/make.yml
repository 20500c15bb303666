# Runs make for the other workflows.
name: Make

on:
  workflow_call:
    inputs:
      arguments:
        required: true
        type: string
      seed:
        description: TIDEMARK_SEED; empty for a fresh one
        required: true
        type: string
      minutes:
        required: true
        type: number

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-latest
    # The tests use Debian's Chromium, and the image takes two packages from Debian 12. Those of the
    # packages and the image need root and create namespaces, as does that of a cluster's full disks.
    container:
      image: buildpack-deps:bookworm-scm
      options: --init --privileged
    timeout-minutes: ${{ inputs.minutes }}
    env:
      ARGUMENTS: ${{ inputs.arguments }}
      SEED: ${{ inputs.seed }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests of upgrades build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: mamba-org/setup-micromamba@v2 # .ci/install takes S3 servers, Helm and Kubernetes from conda-forge
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - name: Install what the tests need
        run: .ci/install "$ARGUMENTS"
      - name: make ${{ inputs.arguments }}
        shell: bash
        run: |
          git config --global --add safe.directory "$PWD" # the checkout belongs to a user outside the container
          git config --global --add safe.directory "$PWD/.git" # for tests that clone the checkout
          export TMPDIR=$RUNNER_TEMP/tmp # /tmp is on overlayfs, where Tidemark does not use syncfs
          mkdir -m 1777 "$TMPDIR"
          export TIDEMARK_SEED=${SEED:-$((RANDOM * 32768 + RANDOM + 1))}
          echo "To repeat this run: TIDEMARK_SEED=$TIDEMARK_SEED make $ARGUMENTS" | tee -a "$GITHUB_STEP_SUMMARY"
          xargs make <<<"$ARGUMENTS"
