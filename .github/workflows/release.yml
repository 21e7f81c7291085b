name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  build:
    name: Build the RPM
    runs-on: ubuntu-latest
    # The build needs Debian. It runs as root, so that the packaged files belong to root.
    container: debian:trixie-slim
    steps:
      - name: Install git, so that the checkout is a repository
        run: |
          apt-get update -q
          apt-get install -q -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Check that the tag names the plugin's version
        run: |
          if ! grep -qxF "version: '${GITHUB_REF_NAME#v}'" metadata.yaml; then
            echo "The tag is $GITHUB_REF_NAME, but metadata.yaml has $(grep '^version:' metadata.yaml). Tag the release commit."
            exit 1
          fi
      - name: Build the RPM, its checksum and its bill of materials
        run: script/plugin dist
      - uses: actions/upload-artifact@v4
        with:
          name: plugin
          path: dist
          if-no-files-found: error

  # This job is separate, so that the downloaded build tools never run with a token that can write.
  publish:
    name: Attach the files to the release
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: plugin
      - name: Verify the checksum
        run: sha256sum --check ./*.sha256
      - name: Upload the files, and create the release if it does not exist
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
        run: |
          if gh release view "$GITHUB_REF_NAME" > /dev/null; then
            gh release upload "$GITHUB_REF_NAME" ./*
          else
            changelog="$GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md"
            gh release create "$GITHUB_REF_NAME" ./* --verify-tag --notes "Before you upgrade, read the [changelog]($changelog)."
          fi
