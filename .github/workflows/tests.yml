name: Tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    name: ${{ matrix.command }} on Debian ${{ matrix.debian }}
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
        command: [script/test, script/test --integration]
    # The programs that the tests run against are pinned by Debian's release, so the runner's own Ubuntu will not do.
    container:
      image: debian:${{ matrix.debian }}-slim
      # The tests create namespaces and mount file systems, and something must reap the daemons that they kill.
      options: --privileged --init --shm-size 1g
    steps:
      - name: Install git, so that the checkout is a repository
        run: |
          apt-get update -q
          apt-get install -q -y --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Run the demo
        run: script/demo
      - name: Run the tests
        if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: ${{ matrix.command }}
      - name: Run the tests, including the long ones
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: ${{ matrix.command }} --long

  fresh:
    name: script/fresh
    runs-on: ubuntu-latest
    container:
      image: debian:trixie-slim
      # The script creates namespaces and mounts file systems.
      options: --privileged --init
    steps:
      - name: Install git, so that the checkout is a repository
        run: |
          apt-get update -q
          apt-get install -q -y --no-install-recommends ca-certificates git
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Run the demo and the tests in a minimal root
        run: script/fresh
