#!/bin/sh
# Starts the bundled git on a host that has none. Debian has compiled its own paths into it.
tools=${0%/fallback/*}
export GIT_EXEC_PATH="$tools/libexec" GIT_TEMPLATE_DIR=
for bundle in "${SSL_CERT_FILE:-}" /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem; do
  [ ! -f "$bundle" ] || export GIT_SSL_CAINFO="${GIT_SSL_CAINFO:-$bundle}"
done
exec "$tools/libexec/git" "$@"
