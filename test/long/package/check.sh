# Sourced by the scripts that run checks in a VM.
failed=0
# check NAME COMMAND…
check() {
  local name=$1 before=$SECONDS said
  shift
  if said=$("$@" 2>&1); then echo "ok   $name ($((SECONDS - before)) s)"
  else
    failed=1
    echo "FAIL $name: $said"
    # Warnings about retries would hide why the daemon has exited.
    journalctl --no-pager -u kontiki -o cat | grep -v '"level":"warn"' | tail -n 20
    journalctl --no-pager -u kontiki -n 20 -o cat
  fi
}
runs() { grep -qaz '^1000000$' /proc/[0-9]*/cmdline 2>/dev/null; }
