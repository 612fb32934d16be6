#!/usr/bin/env bash
# Signs packages/SHA256SUMS with the SSH key that KONTIKI_SIGNING_KEY names, and verifies the signature as
# docs/reference/behavior/installation.md does.
# With --check it only tries the key, so that a release does not fail for it after hours.
set -euo pipefail
cd "$(dirname "$0")/../.."
fail() { echo "kontiki: $*; see docs/contributing/releasing.md#signing-key" >&2; exit 1; }

key=${KONTIKI_SIGNING_KEY:-}
[ -f "$key" ] || fail 'set KONTIKI_SIGNING_KEY to the path of your SSH key'
case $(realpath "$key") in "$(pwd -P)"/*) fail 'move the signing key out of the checkout' ;; esac
[ -f release-signers ] || fail 'commit your public key in the file release-signers'

signature=$(mktemp)
trap 'rm -f "$signature"' EXIT

sign() {
  ssh-keygen -q -Y sign -f "$key" -n kontiki-release <"$1" >"$signature" ||
    fail "cannot sign with $key; a key with a passphrase must be in ssh-agent"
  ssh-keygen -Y verify -f release-signers -I kontiki -n kontiki-release -s "$signature" <"$1" ||
    fail "release-signers does not list $key"
}

case ${1:-} in
  --check) sign /dev/null ;;
  '')
    rm -f packages/SHA256SUMS.sig
    (cd packages && sha256sum --check --strict --quiet SHA256SUMS)
    sign packages/SHA256SUMS
    install -m 644 "$signature" packages/SHA256SUMS.sig
    ;;
  *) fail 'usage: sign.sh [--check]' ;;
esac
