# Pushing a tag such as v1.2.0 runs CI, builds the binaries and packages, and attaches them to a
# draft release, which a maintainer then publishes.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  release:
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container: golang:1.27-bookworm
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # Go derives the version from the tag
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install the cross compiler and gh
        run: |
          apt-get update -q
          apt-get install -qy --no-install-recommends gcc-aarch64-linux-gnu libc6-dev-arm64-cross gh
      - name: Check the binaries and packages
        run: .ci/release
      - name: Build
        run: |
          go run ./cmd/release -out "$RUNNER_TEMP/release"
          cd "$RUNNER_TEMP/release"
          sha256sum cvlab* >SHA256SUMS
      - name: Create a draft release
        run: gh release create "$GITHUB_REF_NAME" "$RUNNER_TEMP"/release/* --draft --verify-tag --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
