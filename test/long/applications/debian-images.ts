/**
 * Container images from Debian packages, layered as by `docker build`: a shared base, and one layer for each image. Layers are
 * cached on the host, since building takes a minute or two. The base needs debootstrap.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  createReadStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';

export interface DebianImage {
  /** The names that manifests use for it. */
  names: string[];
  packages: string[];
  /**
   * No base layer and no maintainer scripts. Enough for programs that need only their files and a user, and five times as fast to
   * build.
   */
  isUnpackedOnly?: true;
  /** Shell commands to run in the image's root after the packages are installed. */
  setup?: string;
  /** Maps a path in the image to an executable text. */
  scripts?: Record<string, string>;
  entrypoint?: string[];
  cmd?: string[];
  env?: string[];
  user?: string;
}

const cache = '/var/cache/kontiki-applications';

/**
 * Maintainer scripts must not start servers. The host's package index is used unless it is too old. A file deleted from the lower
 * layer is an empty device in the overlay, and a name with this prefix in an image.
 */
const makeLayer = `
set -eu
mkdir -p "$out/up" "$out/work" "$out/root"
mount -t overlay overlay -o "lowerdir=$base,upperdir=$out/up,workdir=$out/work" "$out/root"
mount --bind /etc/apt "$out/root/etc/apt"
mount -t proc proc "$out/root/proc"
mount --bind /dev "$out/root/dev"
cp /etc/resolv.conf /etc/hosts "$out/root/etc/"
printf '#!/bin/sh\\nexit 101\\n' > "$out/root/usr/sbin/policy-rc.d"
chmod +x "$out/root/usr/sbin/policy-rc.d"
export DEBIAN_FRONTEND=noninteractive LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin
cp -r /var/lib/apt/lists "$out/root/var/lib/apt/"
install="apt-get install -y -q --no-install-recommends -o Dpkg::Options::=--force-unsafe-io $packages"
[ -z "$packages" ] || chroot "$out/root" sh -euc "$install || { apt-get update -q; $install; }; apt-get clean"
chroot "$out/root" sh -euc "$setup"
rm -rf "$out"/root/var/lib/apt/lists/* "$out/root/usr/sbin/policy-rc.d" "$out"/root/tmp/*
umount "$out/root/dev" "$out/root/proc" "$out/root/etc/apt" "$out/root"
find "$out/up" -type c | while read -r gone; do rm "$gone"; : > "$(dirname "$gone")/.wh.$(basename "$gone")"; done
`;
/** Apt resolves dependencies as on a host without packages. The users are Debian's default ones. */
const unpack = `
set -euo pipefail
mkdir -p "$out/archives/partial" "$out/up/usr"
for directory in bin sbin lib lib64; do mkdir "$out/up/usr/$directory"; ln -s "usr/$directory" "$out/up/$directory"; done
: > "$out/status"
needed="base-files base-passwd coreutils dash findutils grep libc-bin login passwd sed util-linux"
places="-o Dir::State::status=$out/status -o Dir::Cache::archives=$out/archives -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache="
fetch="apt-get install -y -q --no-install-recommends --download-only $places $needed $packages"
$fetch || { apt-get update -q; $fetch; }
for archive in "$out"/archives/*.deb; do
  dpkg-deb --fsys-tarfile "$archive" |
    tar --keep-directory-symlink --exclude './usr/share/doc' --exclude './usr/share/man' --exclude './usr/share/locale' -xf - -C "$out/up"
done
for file in passwd group; do cp "$out/up/usr/share/base-passwd/$file.master" "$out/up/etc/$file"; done
chroot "$out/up" sh -euc "$setup"
rm -r "$out/archives" "$out/status"
`;
const makeBase = `
set -eu
mirror=$(apt-get indextargets --format '$(SITE)' 'Created-By: Packages' | head -1)
debootstrap --variant=minbase bookworm "$out/up" "$mirror"
[ ! -L "$out/up/proc" ] || { rm "$out/up/proc"; mkdir "$out/up/proc"; }
rm -rf "$out"/up/dev/* "$out"/up/var/cache/apt/* "$out"/up/var/lib/apt/lists/* "$out"/up/usr/share/doc "$out"/up/usr/share/man "$out"/up/usr/share/locale
mkdir -p "$out/up/etc/dpkg/dpkg.cfg.d"
printf 'path-exclude=/usr/share/%s/*\\n' doc man locale > "$out/up/etc/dpkg/dpkg.cfg.d/small"
`;

/** Runs the script in its own mount namespace unless cached. Returns the layer's directory, with `up` and `layer.tar`. */
function layer(script: string, variables: Record<string, string>): string {
  const name = createHash('sha256')
    .update(JSON.stringify([script, variables]))
    .digest('hex')
    .slice(0, 16);
  const cachedDir = join(cache, name);
  if (existsSync(cachedDir)) return cachedDir;
  mkdirSync(cache, { recursive: true });
  // Another process may be building the same layer.
  const out = mkdtempSync(join(cache, 'new-'));
  try {
    const env = { ...process.env, ...variables, out };
    execFileSync('unshare', ['--mount', '--propagation', 'private', 'bash', '-c', script], {
      env,
      stdio: 'pipe',
      maxBuffer: 1 << 28,
    });
    execFileSync('tar', ['-C', join(out, 'up'), '--sort=name', '--numeric-owner', '-cf', join(out, 'layer.tar'), '.']);
    if (!existsSync(cachedDir)) renameSync(out, cachedDir);
  } finally {
    rmSync(out, { recursive: true, force: true });
  }
  return cachedDir;
}

/** The directories of its layers, lowest first. */
export function layersOf({ packages, setup = '', isUnpackedOnly }: DebianImage): string[] {
  const own = { packages: packages.join(' '), setup };
  if (isUnpackedOnly) return [layer(unpack, own)];
  const base = layer(makeBase, {});
  return [base, layer(makeLayer, { ...own, base: join(base, 'up') })];
}

const sha256 = (bytes: string) => createHash('sha256').update(bytes).digest('hex');
async function sha256Of(file: string): Promise<string> {
  const hash = createHash('sha256');
  await pipeline(createReadStream(file), hash);
  return hash.digest('hex');
}

/** Writes one archive with all images, as `docker save` does: each layer is there once. */
export async function writeDebianImages(file: string, images: readonly DebianImage[]): Promise<void> {
  const staging = mkdtempSync(join(dirname(file), 'images-'));
  try {
    const manifest = [];
    for (const image of images) {
      const { scripts = {} } = image;
      const layers = layersOf(image).map((dir) => join(dir, 'layer.tar'));
      if (Object.keys(scripts).length > 0) layers.push(scriptLayer(join(staging, `scripts-${manifest.length}`), scripts));
      const digests = await Promise.all(layers.map(sha256Of));
      for (const [index, digest] of digests.entries()) {
        const link = join(staging, `${digest}.tar`);
        if (!existsSync(link)) symlinkSync(layers[index] as string, link);
      }
      const config = JSON.stringify({
        architecture: 'amd64',
        os: 'linux',
        config: {
          Env: ['PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', ...(image.env ?? [])],
          Entrypoint: image.entrypoint ?? null,
          Cmd: image.cmd ?? null,
          User: image.user ?? '',
        },
        rootfs: { type: 'layers', diff_ids: digests.map((digest) => `sha256:${digest}`) },
      });
      const configName = `${sha256(config)}.json`;
      writeFileSync(join(staging, configName), config);
      manifest.push({ Config: configName, RepoTags: image.names, Layers: digests.map((digest) => `${digest}.tar`) });
    }
    writeFileSync(join(staging, 'manifest.json'), JSON.stringify(manifest));
    const names = new Set(['manifest.json', ...manifest.flatMap(({ Config, Layers }) => [Config, ...Layers])]);
    execFileSync('tar', ['-C', staging, '--dereference', '-cf', file, ...names]);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

function scriptLayer(dir: string, scripts: Record<string, string>): string {
  for (const [path, text] of Object.entries(scripts)) {
    const target = join(dir, path);
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, text);
    chmodSync(target, 0o755);
  }
  const archive = `${dir}.tar`;
  execFileSync('tar', ['-C', dir, '--sort=name', '--mtime=@0', '--owner=0', '--group=0', '-cf', archive, '.']);
  return archive;
}
