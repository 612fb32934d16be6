/** Kontiki as a container image: the tree, busybox and the usual CA certificates, in an archive for Docker and Podman. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  copyFileSync,
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { compress, plainArchive } from './archive.ts';
import type { DebianFiles } from './debian-files.ts';
import { addDebianNotices } from './notices.ts';
import { settleTools } from './tools.ts';
import type { Architecture } from './tree.ts';

/** Besides those of tools/. */
export const imagePackages = ['ca-certificates', 'netbase'];

const home = 'usr/lib/kontiki';
const dataDir = '/var/lib/kontiki';

interface Blob {
  digest: string;
  size: number;
}

export interface MadeImage {
  architecture: Architecture;
  version: string;
  /** The mtime of all files, in seconds. */
  time: number;
  /** Gzip's, from 1 to 9. */
  level?: number;
}

export function makeImage(
  file: string,
  tree: string,
  debian: DebianFiles,
  { architecture, version, time, level = 6 }: MadeImage,
): void {
  const work = mkdtempSync(join(tmpdir(), 'kontiki-image-'));
  const [root, image] = [join(work, 'root'), join(work, 'image')];
  try {
    for (const dir of ['bin', 'etc/ssl/certs', 'etc/kontiki', 'root', 'tmp', 'run', 'proc', 'sys', 'dev', 'usr/bin', home])
      mkdirSync(join(root, dir), { recursive: true });
    cpSync(tree, join(root, home), { recursive: true, verbatimSymlinks: true });
    settleTools(join(root, home), `/${home}`);
    copyFileSync('scripts/package/container.sh', join(root, home, 'container'));
    chmodSync(join(root, home, 'container'), 0o755);
    symlinkSync(`/${home}/kontiki`, join(root, 'usr/bin/kontiki'));
    fillRoot(root, debian.root);
    addDebianNotices(join(root, home, 'tools/licenses'), debian, imagePackages);

    const blob = (content: Buffer): Blob => {
      const hash = createHash('sha256').update(content).digest('hex');
      mkdirSync(join(image, 'blobs/sha256'), { recursive: true });
      writeFileSync(join(image, 'blobs/sha256', hash), content);
      return { digest: `sha256:${hash}`, size: content.length };
    };
    const files = plainArchive(root, time);
    const created = new Date(time * 1_000).toISOString();
    const config = {
      ...{ architecture, os: 'linux', created },
      config: {
        // External users reach the API at the container's published port.
        Env: [`PATH=/${home}/tools/bin:/usr/sbin:/usr/bin:/sbin:/bin`, 'KONTIKI_SERVER=https://127.0.0.1:6443'],
        Entrypoint: [`/${home}/container`],
        Volumes: { [dataDir]: {} },
        ExposedPorts: { '80/tcp': {}, '443/tcp': {}, '6443/tcp': {}, '7420/tcp': {} },
        // The daemon stops its pods first.
        StopSignal: 'SIGTERM',
      },
      rootfs: { type: 'layers', diff_ids: [`sha256:${createHash('sha256').update(files).digest('hex')}`] },
    };
    const types = 'application/vnd.oci.image';
    const parts = { config: blob(Buffer.from(JSON.stringify(config))), layer: blob(compress(files, level)) };
    const manifest = blob(
      Buffer.from(
        JSON.stringify({
          ...{ schemaVersion: 2, mediaType: `${types}.manifest.v1+json` },
          config: { mediaType: `${types}.config.v1+json`, ...parts.config },
          layers: [{ mediaType: `${types}.layer.v1.tar+gzip`, ...parts.layer }],
        }),
      ),
    );
    const names = ['kontiki:latest', `kontiki:${version.replace(/[^\w.-]/g, '-')}`];
    const manifests = names.map((name) => ({
      ...{ mediaType: `${types}.manifest.v1+json`, ...manifest, platform: { architecture, os: 'linux' } },
      annotations: {
        'io.containerd.image.name': `docker.io/library/${name}`,
        'org.opencontainers.image.ref.name': name.split(':')[1],
      },
    }));
    writeFileSync(join(image, 'oci-layout'), JSON.stringify({ imageLayoutVersion: '1.0.0' }));
    writeFileSync(
      join(image, 'index.json'),
      JSON.stringify({ schemaVersion: 2, mediaType: `${types}.index.v1+json`, manifests }),
    );
    // What Docker reads before version 25.
    const pathOf = ({ digest }: Blob) => `blobs/${digest.replace(':', '/')}`;
    const forDocker = [{ Config: pathOf(parts.config), RepoTags: names, Layers: [pathOf(parts.layer)] }];
    writeFileSync(join(image, 'manifest.json'), JSON.stringify(forDocker));
    writeFileSync(file, plainArchive(image, time));
  } finally {
    rmSync(work, { recursive: true });
  }
}

/** Adds what else a container needs: a shell with the usual commands, and the CA certificates for registries. */
function fillRoot(root: string, debian: string): void {
  const [busybox = ''] = globSync('{usr/,}bin/busybox', { cwd: debian });
  copyFileSync(join(debian, busybox), join(root, 'bin/busybox'));
  // Lists the host busybox's applets, since the image's may be for another architecture.
  for (const name of execFileSync('busybox', ['--list'], { encoding: 'utf8' }).split('\n').filter(Boolean))
    if (name !== 'busybox') symlinkSync('busybox', join(root, 'bin', name));
  const cas = globSync('usr/share/ca-certificates/mozilla/*.crt', { cwd: debian }).sort();
  writeFileSync(
    join(root, 'etc/ssl/certs/ca-certificates.crt'),
    cas.map((path) => readFileSync(join(debian, path), 'utf8')).join(''),
  );
  // Without it nft lists protocols by number, and a starting agent would consider every Service changed.
  copyFileSync(join(debian, 'etc/protocols'), join(root, 'etc/protocols'));
  writeFileSync(join(root, 'etc/passwd'), 'root:x:0:0:root:/root:/bin/sh\n');
  writeFileSync(join(root, 'etc/group'), 'root:x:0:\n');
}
