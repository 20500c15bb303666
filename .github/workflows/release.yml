# Tests the packages of a tag and publishes them. "Publish the packages" in CONTRIBUTING.md lists what to set up first.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/make.yml
    with:
      arguments: test-full PART=packages
      seed: "1"
      minutes: 60

  publish:
    needs: test
    if: vars.PYPI != '' || vars.NPM != '' || vars.CHARTS != ''
    runs-on: ubuntu-latest
    environment: release
    permissions:
      contents: read
      id-token: write # for trusted publishing
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with the source
        run: |
          version=v$(cat cmd/tidemark/VERSION)
          [ "$version" = "$GITHUB_REF_NAME" ] || [ "$version" = "${GITHUB_REF_NAME%%-*}" ] ||
            { echo "change cmd/tidemark/VERSION, and tag again"; exit 1; }
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false # a release takes nothing from other runs
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          check-latest: true
          registry-url: ${{ vars.NPM }}
      - uses: azure/setup-helm@v4
        if: vars.CHARTS != ''
      - name: Log in to the registry of charts
        if: vars.CHARTS != ''
        env:
          CHARTS: ${{ vars.CHARTS }}
          CHARTS_USER: ${{ secrets.CHARTS_USER }}
          CHARTS_TOKEN: ${{ secrets.CHARTS_TOKEN }}
        run: |
          address=${CHARTS#oci://}
          helm registry login "${address%%/*}" --username "$CHARTS_USER" --password-stdin <<<"$CHARTS_TOKEN"
      - name: make publish
        env:
          PYPI: ${{ vars.PYPI }}
          NPM: ${{ vars.NPM }}
          CHARTS: ${{ vars.CHARTS }}
          IMAGE: ${{ vars.IMAGE }}
          UV_PUBLISH_TOKEN: ${{ secrets.PYPI_TOKEN }}
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          [ -n "$UV_PUBLISH_TOKEN" ] || unset UV_PUBLISH_TOKEN # a missing secret arrives as an empty value
          make publish VERSION="$GITHUB_REF_NAME" \
            DISTFLAGS="-only wheel,npm,chart -repository $GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
