name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # Types, lint and unit tests as a contributor without root runs them.
  unit:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # Only for npm: the project runs on the Node.js of its lock file.
      - uses: actions/setup-node@v4
        with:
          node-version: 22
          cache: npm
      - run: npm test -- unit

  workflows:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install actionlint
        run: |
          "$CONDA/bin/conda" create --quiet --yes --prefix "$RUNNER_TEMP/lint" --override-channels --channel conda-forge actionlint shellcheck
          echo "$RUNNER_TEMP/lint/bin" >>"$GITHUB_PATH"
      - run: bash scripts/release/actionlint.sh

  # Both tiers as root. The system tests install Debian 12 packages and hosted runners have Ubuntu, so they run in a container.
  # That container is privileged: never move this job to a self-hosted runner that takes pull requests.
  system:
    needs: unit
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install micromamba, by which the tests get kubectl and the programs that they compare with
        run: |
          "$CONDA/bin/conda" create --quiet --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
      # Pods need the host's cgroups, devices and kernel modules. Their overlay mounts cannot lie on the container's own, hence the volumes.
      - name: Run both tiers on Debian 12
        run: |
          docker run --rm --init --privileged --cgroupns=host \
            --volume /dev:/dev --volume /lib/modules:/lib/modules:ro \
            --volume /tmp --volume /var/tmp --volume /var/lib/kontiki --volume /work \
            --volume "$GITHUB_WORKSPACE:/checkout:ro" \
            --volume "$RUNNER_TEMP/mamba/bin/micromamba:/usr/local/bin/micromamba:ro" \
            --workdir /work node:22-bookworm bash -euc '
              chmod 1777 /tmp /var/tmp
              cp -R /checkout/. .
              apt-get update -q
              apt-get install -qy --no-install-recommends kmod iproute2 procps
              exec .ci/run'
