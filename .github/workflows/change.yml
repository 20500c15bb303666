# Checks each change with .ci/run. The seed is fixed, so a failure belongs to the change.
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
  ci:
    uses: ./.github/workflows/make.yml
    with:
      arguments: ci
      seed: "1"
      minutes: 60
