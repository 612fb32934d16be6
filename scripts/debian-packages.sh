# Sourced by install.sh. Installs Debian packages without removing any, and without starting, stopping or enabling a service.
packages=(perl-base crun runc conmon iproute2 nftables conntrack tar zstd util-linux e2fsprogs busybox-static golang-github-containers-common)
# These programs are accepted from any source: Docker's and nginx's own packages conflict with Debian's.
declare -A program_of=([runc]=runc [containerd]=containerd [nginx-light]=nginx)
# scripts/image-archive.ts looks here first.
unpacked_busybox=/var/cache/kontiki-busybox
apt_options=(-y -q --no-install-recommends --no-remove -o APT::Get::AutomaticRemove=false -o DPkg::Lock::Timeout=300)

# Prints the installed packages and those that they provide, one per line.
installed_packages() {
  dpkg-query -W -f '${db:Status-Status} ${Package}, ${Provides}\n' 2>/dev/null |
    sed -n 's/ *([^)]*)//g; s/^installed //p' | tr -s ', ' '\n' || true
}

# Runs an apt command with its output in $log. On failure, usually from a stale package list, updates the list and retries.
with_current_lists() {
  "$@" >"$log" 2>&1 </dev/null || { apt-get update -q >"$log" 2>&1 && "$@" >"$log" 2>&1 </dev/null; }
}

apt_failed() {
  tail -20 "$log" >&2
  fail "apt-get could not install $*. No package was removed. If one conflicts with a package of yours, use a VM or another host"
}

# busybox-static conflicts with busybox, which most Debian hosts have for their initramfs.
unpack_busybox() {
  [ ! -x $unpacked_busybox/busybox ] || return 0
  echo "== unpacking busybox-static into $unpacked_busybox; the installed busybox stays"
  (cd "$scratch" && with_current_lists apt-get download -q -o APT::Sandbox::User=root busybox-static) || apt_failed busybox-static
  dpkg-deb -x "$scratch"/busybox-static_*.deb "$scratch/busybox"
  install -D "$(find "$scratch/busybox" -type f -path '*/bin/busybox')" $unpacked_busybox/busybox.new
  sync $unpacked_busybox/busybox.new
  mv $unpacked_busybox/busybox{.new,}
}

# Runs apt-get or dpkg to completion in its own session, whatever happens to this script: the next apt would start the services of
# half-installed packages.
run_to_end() {
  local status=0
  trap 'exit 130' INT
  # After an installation Debian indexes all man pages, which takes up to 13 seconds. It also does so daily.
  DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 setsid --wait sh -c '
    index_manuals=/var/lib/man-db/auto-update
    [ ! -e $index_manuals ] || { rm $index_manuals && trap "touch $index_manuals" EXIT; }
    "$@"' sh "$@" >"$log" 2>&1 </dev/null || status=$?
  trap - INT
  return $status
}

install_with_apt() {
  # Maintainer scripts find the shims first. Unlike a policy-rc.d, that leaves nothing to undo after an interruption.
  local path=$PWD/scripts/apt-shims:/usr/sbin:/usr/bin:/sbin:/bin
  if compgen -G '/var/lib/dpkg/updates/[0-9]*' >/dev/null; then
    echo '== finishing an interrupted run of dpkg, without starting or enabling services'
    # This also fails while another dpkg is running. apt then waits for that one, or reports the problem.
    run_to_end env "PATH=$path" dpkg --force-confold --configure --pending || true
  fi
  with_current_lists apt-get install --simulate "${apt_options[@]}" "$@" || apt_failed "$@"
  local new upgraded
  new=$(sed -n 's/^Inst \([^ :]*\)[^ ]* (.*/\1/p' "$log" | xargs)
  upgraded=$(sed -n 's/^Inst \([^ ]*\) \[.*/\1/p' "$log" | xargs)
  echo "== installing Debian packages: $*"
  echo "   with dependencies: ${new:-none}"
  [ -z "$upgraded" ] || echo "   upgraded, because these need it: $upgraded"
  echo '   No package is removed, and no service is started, restarted or enabled.'
  with_current_lists apt-get install --download-only "${apt_options[@]}" "$@" || apt_failed "$@"
  KONTIKI_NEW_PACKAGES=$new run_to_end apt-get install "${apt_options[@]}" -o "DPkg::Path=$path" -o DPkg::Options::=--force-confold "$@" ||
    apt_failed "$@"
}

# For other distributions, whose packages have other names: looks for what the given Debian packages contain.
require_programs() {
  local -A contents=(
    [perl-base]=perl [iproute2]='ip bridge' [nftables]=nft [util-linux]='mount nsenter unshare fallocate'
    [e2fsprogs]='mke2fs e2fsck resize2fs' [nginx-light]=nginx [openssh-client]=ssh [openssh-server]=sshd [wireguard-tools]=wg
  )
  local package program missing=()
  for package; do
    case $package in
      busybox-static) has_static_busybox || missing+=('busybox, statically linked') ;;
      golang-github-containers-common)
        [ -e /usr/share/containers/seccomp.json ] || missing+=('/usr/share/containers/seccomp.json (containers-common)')
        ;;
      *) for program in ${contents[$package]:-$package}; do command -v "$program" >/dev/null || missing+=("$program"); done ;;
    esac
  done
  [ ${#missing[@]} = 0 ] || fail "install these with your package manager, then try again:$(printf '\n  %s' "${missing[@]}")"
}

# The order is that of scripts/image-archive.ts.
has_static_busybox() {
  local file
  for file in $unpacked_busybox/busybox /usr/bin/busybox-static /bin/busybox /usr/sbin/busybox /usr/local/bin/busybox; do
    [ -e "$file" ] || continue
    [[ $(ldd "$file" 2>&1) != *'=>'* ]]
    return
  done
  return 1
}

# The arguments name additional packages.
install_debian_packages() {
  [ "$(id -u)" = 0 ] || fail "pods need namespaces and cgroups: run this as root, for example:
  sudo env \"PATH=\$PATH:/usr/sbin:/sbin\" npm run ${npm_lifecycle_event:-start}
Without root on this host, use a Linux VM. The unit tests need no root: npm test -- unit"
  if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
    require_programs "${packages[@]}" "$@"
    return
  fi

  local installed package missing=() has_other_busybox=
  installed=$(installed_packages)
  for package in "${packages[@]}" "$@"; do
    if grep -qxF "$package" <<<"$installed" || command -v "${program_of[$package]:-}" >/dev/null; then continue; fi
    if [ "$package" = busybox-static ] && grep -qx busybox <<<"$installed"; then has_other_busybox=1; else missing+=("$package"); fi
  done
  [ ${#missing[@]} -gt 0 ] || [ -n "$has_other_busybox" ] || return 0
  scratch=$(mktemp -d)
  trap 'rm -rf "$scratch"' EXIT
  log=$scratch/log
  [ -z "$has_other_busybox" ] || unpack_busybox
  [ ${#missing[@]} = 0 ] || install_with_apt "${missing[@]}"
}
