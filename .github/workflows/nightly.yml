name: Nightly simulation

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  fresh-seeds:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: cargo build --locked -p simurgh-sim --target-dir target/sim --config tests/gate/simulator.toml
      - name: Run fresh seeds for an hour
        # Each run has a million seeds of its own, beyond those of the gate. A failure prints the line that replays it.
        run: |
          seed=$((10000000000 + GITHUB_RUN_NUMBER * 1000000))
          status=0
          while [ "$SECONDS" -lt 3600 ]; do
            target/sim/debug/simurgh-sim run --seeds "$seed..$((seed + 616))" --jobs "$(nproc)" || status=$?
            seed=$((seed + 616))
          done
          exit "$status"
