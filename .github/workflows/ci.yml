name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The oracles are packages of Debian 12. The tests create namespaces and boot a Debian tree, which needs privileges.
    container:
      image: rust:1.100.1-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The tests of upgrades build the last release.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Prepare the container
        run: |
          apt-get update
          apt-get install -y --no-install-recommends python3-pip python3-venv procps iproute2
          git config --global --add safe.directory "$PWD"
      - run: .ci/run --base "$BASE"
        env:
          BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs
          path: target/tests/*.log

  # The gate's oracles exist only for x86-64 Linux, so these jobs run the checks that need none.
  macos:
    runs-on: macos-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: cargo build --locked -p simurgh --features wasm
      - run: tests/platforms/first_keys target/debug/simurgh
      - run: cargo test --locked -p simurgh-kernel --lib

  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: packaging/build --profile release deb tarball image
      - run: tests/platforms/first_keys target/release/simurgh
      - run: target/sim/debug/simurgh-sim check-replay 0..2 --workload sim/examples/lock.lua --topology group:3
      - run: cargo test --locked
      # An emulator on x86-64 keeps that processor's order of memory accesses. Only real cores can show a missing barrier.
      - run: target/debug/stress --seed 1 --seconds 120
