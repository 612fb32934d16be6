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
  # Tier 1 as a contributor without root runs it, on the architecture that the other jobs lack.
  unit:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # Only for npm: the project runs on the Node.js of its lock file.
      - uses: actions/setup-node@v4
        with:
          node-version: 26
          cache: npm
      - run: npm test

  # Development dependencies count too, since the build bundles them.
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: npm audit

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

  # The parts of .ci/run, as root. The system tests install Debian 12 packages and hosted runners have Ubuntu, so they run in a container.
  # That container is privileged: never move this job to a self-hosted runner that takes pull requests.
  system:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { part: readme, command: npm start && npm test }
          - { part: shard-1, command: npm run test:system -- --shard 1/4 }
          - { part: shard-2, command: npm run test:system -- --shard 2/4 }
          - { part: shard-3, command: npm run test:system -- --shard 3/4 }
          - { part: shard-4, command: npm run test:system -- --shard 4/4 }
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # Debian's downloads, and node_modules with the programs from conda-forge. The times decide which programs a shard needs.
      - uses: actions/cache@v4
        with:
          path: ${{ runner.temp }}/setup
          key: setup-${{ matrix.part }}-${{ hashFiles('*lock.json', 'scripts/debian-packages.sh', 'scripts/test-host.ts', 'test/support/kubectl-versions.ts', 'test/times.json') }}
      - name: Install micromamba, by which the tests get kubectl and the programs that they compare with
        run: |
          [ -x "$RUNNER_TEMP/setup/mamba/bin/micromamba" ] ||
            "$CONDA/bin/conda" create --quiet --yes --prefix "$RUNNER_TEMP/setup/mamba" --override-channels --channel conda-forge micromamba
      # Pods need the host's cgroups, devices and kernel modules. Their overlay mounts cannot lie on the container's own, hence the volumes.
      - name: Run on Debian 12
        env:
          COMMAND: ${{ matrix.command }}
        run: |
          setup=$RUNNER_TEMP/setup
          mkdir -p "$setup/apt" "$setup/node_modules"
          # The runner's user saves the cache.
          trap 'sudo chown -R "$(id -u)" "$setup"' EXIT
          docker run --rm --init --privileged --cgroupns=host --env COMMAND \
            --volume /dev:/dev --volume /lib/modules:/lib/modules:ro \
            --volume /tmp --volume /var/tmp --volume /var/lib/kontiki --volume /build \
            --volume "$GITHUB_WORKSPACE:/checkout:ro" \
            --volume "$setup/apt:/var/cache/apt/archives" --volume "$setup/node_modules:/build/node_modules" \
            --volume "$setup/mamba/bin/micromamba:/usr/local/bin/micromamba:ro" \
            --workdir /build node:26-bookworm bash -euc '
              chmod 1777 /tmp /var/tmp
              cp -R /checkout/. .
              rm /etc/apt/apt.conf.d/docker-clean
              apt-get update -q
              apt-get install -qy --no-install-recommends kmod iproute2 procps
              exec bash -c "$COMMAND"'
