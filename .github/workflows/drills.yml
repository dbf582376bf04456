# Every night, what takes too long for the full tier and needs a real machine.
name: Drills
on:
  schedule:
    - cron: '47 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  zip:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 24
      - run: node tools/run.mjs --install tools/workspace/check-checkout.ts --whole

  model:
    strategy:
      fail-fast: false
      matrix:
        nodes: [3, 5]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 24
      - run: sudo env "PATH=$PATH" npm run durability:model -- --minutes 30 --nodes ${{ matrix.nodes }} --seed ${{ github.run_number }}000
