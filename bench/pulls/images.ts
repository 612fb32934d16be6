/** Makes images of this host's files, directly in the storage of docker-registry. They are kept between runs. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { staticBusybox } from '../../scripts/image-archive.ts';
import type { Images, Layer } from './cases.ts';

interface Blob {
  digest: string;
  size: number;
}

interface StoredLayer extends Blob {
  mediaType: string;
  diffId: string;
  tarBytes: number;
}

export const storage = '/var/cache/kontiki-pulls';
const oci = 'application/vnd.oci.image';

/** Returns their sizes, as text. */
export function storeImages(images: Images): string {
  const layers = Object.entries(images).flatMap(([name, above]) => storeImage(name, above));
  const distinct = [...new Map(layers.map((layer) => [layer.digest, layer])).values()];

  const megabytes = (key: 'size' | 'tarBytes') => (distinct.reduce((sum, layer) => sum + layer[key], 0) / 1e6).toFixed(0);
  return `${distinct.length} layers, ${megabytes('size')} MB, ${megabytes('tarBytes')} MB as tar`;
}

/** The compressed size of an image that is stored. */
export function imageBytes(layers: Layer[]): number {
  return layers.reduce((sum, layer) => sum + storeFiles(layer).size, 0);
}

function storeImage(name: string, above: Layer[]): StoredLayer[] {
  const busybox = () => shell(`cp ${staticBusybox} sleep && tar --create --remove-files --file=tar sleep`);
  const layers = [storeLayer('busybox', 'gzip', busybox), ...above.map(storeFiles)];

  const config = storeDocument({
    os: 'linux',
    architecture: process.arch === 'x64' ? 'amd64' : process.arch,
    config: { Cmd: ['/sleep', '9999'] },
    rootfs: { type: 'layers', diff_ids: layers.map(({ diffId }) => diffId) },
  });
  const manifest = storeDocument({
    schemaVersion: 2,
    mediaType: `${oci}.manifest.v1+json`,
    config: { mediaType: `${oci}.config.v1+json`, ...config },
    layers: layers.map(({ mediaType, digest, size }) => ({ mediaType, digest, size })),
  });

  const link = (path: string, { digest }: Blob) => writeFileSync(inRegistry(`repositories/${name}/${path}/link`), digest);
  for (const blob of [config, ...layers]) link(`_layers/${blob.digest.replace(':', '/')}`, blob);
  link(`_manifests/revisions/${manifest.digest.replace(':', '/')}`, manifest);
  link('_manifests/tags/latest/current', manifest);
  return layers;
}

function storeFiles(layer: Layer): StoredLayer {
  const { name, megabytes, entries, compression } = layer;
  const noise = `head --bytes=${megabytes}MB /dev/urandom >${name} && tar --create --remove-files --file=tar ${name}`;
  const files = `tar --create --file=tar --directory=/ --transform='flags=rh;s,^usr,${name},' --no-recursion --null --files-from=-`;

  const writeTar = () => (entries === 0 ? shell(noise) : shell(files, chooseFiles(layer).join('\0')));
  return storeLayer(`${name}-${megabytes}-${entries}`, compression, writeTar);
}

/** `writeTar` writes the file `tar`, unless the layer is stored. */
function storeLayer(key: string, compression: string, writeTar: () => void): StoredLayer {
  const note = join(storage, `${key}.${compression}.json`);
  if (existsSync(note)) return JSON.parse(readFileSync(note, 'utf8')) as StoredLayer;

  mkdirSync(storage, { recursive: true });
  writeTar();
  const digestOf = (file: string) => `sha256:${shell(`openssl sha256 -r ${file}`).slice(0, 64)}`;
  const sizeOf = (file: string) => statSync(join(storage, file)).size;
  const tar = { diffId: digestOf('tar'), tarBytes: sizeOf('tar') };

  shell(`${compression} <tar >blob && rm tar`);
  const layer = { ...tar, mediaType: `${oci}.layer.v1.tar+${compression}`, digest: digestOf('blob'), size: sizeOf('blob') };
  renameSync(join(storage, 'blob'), blobFile(layer.digest));
  writeFileSync(note, JSON.stringify(layer));
  return layer;
}

/** By directory. */
type HostFiles = Map<string, { bytes: number; path: string }[]>;
let hostFiles: HostFiles | undefined;

function listHostFiles(): HostFiles {
  const listed = shell(`find /usr -xdev ! -type d -printf '%s %p\\0'`).split('\0').slice(0, -1).sort();
  const files = listed.map((line) => ({ bytes: Number.parseInt(line, 10), path: line.slice(line.indexOf('/') + 1) }));
  // Images have few manuals and other files that are compressed already.
  const plain = files.filter(({ path }) => !/\.(gz|zip|jar|jmod|png|whl)$/.test(path));
  return Map.groupBy(plain, ({ path }) => dirname(path));
}

/** Takes directories of /usr in a seeded order, without the files that would use up the bytes long before the entries. */
function chooseFiles({ name, megabytes, entries }: Layer): string[] {
  hostFiles ??= listHostFiles();
  const shuffled = new Map([...hostFiles].map(([dir, files]) => [hash('md5', name + dir), files]));

  const chosen = new Set<string>();
  let totalBytes = 0;
  for (const { bytes, path } of [...shuffled.keys()].sort().flatMap((key) => shuffled.get(key)!)) {
    if (chosen.size >= entries) return [...chosen].sort((a, b) => (`${a}/` < `${b}/` ? -1 : 1));
    if (totalBytes + bytes > megabytes * 1e6 * (0.5 + chosen.size / entries / 2)) continue;

    totalBytes += bytes;
    for (let part = path; part !== '.'; part = dirname(part)) chosen.add(part);
  }
  throw new Error(`/usr has too few files for a layer of ${entries} entries; install more packages`);
}

function storeDocument(document: object): Blob {
  const text = JSON.stringify(document);
  const digest = `sha256:${hash('sha256', text)}`;
  writeFileSync(blobFile(digest), text);
  return { digest, size: text.length };
}

const blobFile = (digest: string): string => inRegistry(`blobs/sha256/${digest.slice(7, 9)}/${digest.slice(7)}/data`);

/** Creates the file's directory. */
function inRegistry(path: string): string {
  const file = join(storage, 'docker/registry/v2', path);
  mkdirSync(dirname(file), { recursive: true });
  return file;
}

function shell(script: string, input = ''): string {
  return execFileSync('sh', ['-c', script], { cwd: storage, input, encoding: 'utf8', maxBuffer: 2 ** 28 });
}
