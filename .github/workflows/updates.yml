name: Updates

on:
  schedule:
    - cron: "23 5 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # Fails when a bundled program has a newer version. It is not part of CI, since no change causes that.
  bundled-programs:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install micromamba
        run: |
          "$CONDA/bin/conda" create --quiet --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
      # The container has Debian's mirrors and archive keys.
      - name: Compare the lock with the archives
        run: |
          docker run --rm --volume "$GITHUB_WORKSPACE:/checkout:ro" \
            --volume "$RUNNER_TEMP/mamba/bin/micromamba:/usr/local/bin/micromamba:ro" \
            --workdir /build node:26-bookworm bash -euc '
              cp -R /checkout/. .
              apt-get update -q
              npm ci
              npm run lock -- --check'
