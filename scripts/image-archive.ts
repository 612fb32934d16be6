/** Builds small container images from this host's binaries, as Docker archives for the demo and for tests. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';

export interface ImageArchive {
  /** The image's name, for example `demo:1`. */
  reference: string;
  aliases?: string[];
  /** Maps a path in the image to text, or to a host file, which becomes executable. */
  files: Record<string, { text: string } | { from: string }>;
  /** Maps a path in the image to the link's target. */
  links?: Record<string, string>;
  entrypoint?: string[];
  cmd?: string[];
  env?: string[];
  stopSignal?: string;
  /** Maps a directory in the image to its user and group ID. Default: 0. */
  owners?: Record<string, number>;
  /** More images with the same files: maps a name to the fields of the OCI configuration that differ. */
  variants?: Record<string, object>;
  /** The OCI architecture name. Default: amd64. */
  architecture?: string;
  /** Podman builds only on an image that has an entry for its layer. */
  history?: { created: string }[];
}

const sha256 = (bytes: Buffer) => createHash('sha256').update(bytes).digest('hex');

export function writeImageArchive(file: string, image: ImageArchive): void {
  // Next to the archive, where there must be free space anyway.
  const staging = mkdtempSync(join(dirname(resolve(file)), '.image-'));
  try {
    const root = join(staging, 'root');
    for (const dir of ['bin', 'etc', 'tmp', 'var', 'proc', 'sys', 'dev']) mkdirSync(join(root, dir), { recursive: true });
    chmodSync(join(root, 'tmp'), 0o1777);
    for (const [path, content] of Object.entries(image.files)) {
      const target = join(root, path);
      mkdirSync(dirname(target), { recursive: true });
      if ('text' in content) writeFileSync(target, content.text);
      else {
        copyFileSync(content.from, target);
        chmodSync(target, 0o755);
      }
    }
    for (const [path, target] of Object.entries(image.links ?? {})) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      symlinkSync(target, join(root, path));
    }

    const layer = join(staging, 'layer.tar');
    tar(layer, root, ['.']);
    for (const [dir, id] of Object.entries(image.owners ?? {})) {
      execFileSync('tar', [...repeatable(id), '--no-recursion', '-C', root, '-rf', layer, `./${dir}`]);
    }

    const diffId = `sha256:${sha256(readFileSync(layer))}`;
    const describe = (names: string[], fields: object) => {
      const config = configOf(image, diffId, fields);
      const configName = `${sha256(config)}.json`;
      writeFileSync(join(staging, configName), config);
      return { Config: configName, RepoTags: names, Layers: ['layer.tar'] };
    };
    const manifest = [
      describe([image.reference, ...(image.aliases ?? [])], {}),
      ...Object.entries(image.variants ?? {}).map(([name, fields]) => describe([name], fields)),
    ];
    writeFileSync(join(staging, 'manifest.json'), JSON.stringify(manifest));
    tar(file, staging, ['manifest.json', ...new Set(manifest.map(({ Config }) => Config)), 'layer.tar']);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

function configOf(image: ImageArchive, diffId: string, fields: object): Buffer {
  const config = {
    Env: ['PATH=/usr/sbin:/usr/bin:/sbin:/bin', ...(image.env ?? [])],
    Entrypoint: image.entrypoint ?? null,
    Cmd: image.cmd ?? null,
    StopSignal: image.stopSignal,
    ...fields,
  };
  const { architecture = 'amd64', history } = image;
  return Buffer.from(
    JSON.stringify({ architecture, os: 'linux', config, history, rootfs: { type: 'layers', diff_ids: [diffId] } }),
  );
}

const repeatable = (owner = 0) => ['--sort=name', '--mtime=@0', `--owner=${owner}`, `--group=${owner}`, '--numeric-owner'];

function tar(file: string, dir: string, names: string[]): void {
  execFileSync('tar', [...repeatable(), '-C', dir, '-cf', file, ...names]);
}

/** scripts/debian-packages.sh unpacks busybox-static here on hosts with Debian's other busybox, which needs libraries. */
const unpackedBusybox = '/var/cache/kontiki-busybox/busybox';
const busyboxPaths = [unpackedBusybox, '/usr/bin/busybox-static', '/bin/busybox', '/usr/sbin/busybox', '/usr/local/bin/busybox'];
export const staticBusybox = busyboxPaths.find(existsSync) ?? '/bin/busybox';

const applets = [
  'sh',
  'cat',
  'ls',
  'echo',
  'sleep',
  'env',
  'id',
  'ps',
  'kill',
  'grep',
  'wc',
  'wget',
  'nc',
  'ping',
  'httpd',
  'hostname',
  'date',
  'head',
  'tail',
  'stat',
  'test',
  'true',
  'false',
  'mount',
  'nslookup',
  'ip',
  'tar',
  'tee',
  'touch',
  'mkdir',
  'rm',
  'seq',
  'dd',
  'tr',
  'sed',
  'vi',
  'free',
  'nproc',
  'md5sum',
  'readlink',
  'printf',
];

/** Debian's busybox-static with its usual commands. */
export function busyboxImage(reference: string, extra: Partial<ImageArchive> = {}): ImageArchive {
  return {
    reference,
    links: Object.fromEntries(applets.map((name) => [`bin/${name}`, 'busybox'])),
    cmd: ['sh'],
    ...extra,
    files: {
      'bin/busybox': { from: staticBusybox },
      'etc/passwd': { text: 'root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n' },
      'etc/group': { text: 'root:x:0:\nnogroup:x:65534:\n' },
      ...extra.files,
    },
  };
}

/** A host binary and its libraries, at the same paths in the image. */
export function programFiles(program: string): Record<string, { from: string }> {
  const listed = execFileSync('ldd', [program], { encoding: 'utf8' });
  const libraries = [...listed.matchAll(/(\/\S+) \(0x/g)].map((match) => match[1] as string);
  return Object.fromEntries([program, ...libraries].map((file) => [file.slice(1), { from: file }]));
}

/** Debian's nginx-light with its libraries. It serves `page`. */
export function nginxImage(reference: string, page: string): ImageArchive {
  const config = `user root; worker_processes 1; pid /tmp/nginx.pid; error_log /dev/stderr;
events { worker_connections 64; }
http { access_log /dev/stdout; server { listen 80; location / { root /usr/share/nginx/html; } } }
`;
  return busyboxImage(reference, {
    files: {
      ...programFiles('/usr/sbin/nginx'),
      'etc/nginx/nginx.conf': { text: config },
      'usr/share/nginx/html/index.html': { text: page },
      'var/log/nginx/.keep': { text: '' },
      'var/lib/nginx/.keep': { text: '' },
    },
    cmd: ['nginx', '-g', 'daemon off;'],
  });
}
