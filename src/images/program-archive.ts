/** Builds the archive of an image that has only one static program. Pure. */
import { blockBytes, encodeHeader, paddingBytes } from './layers/tar-format.ts';
import { digestOf } from './manifest.ts';

export function programArchive(reference: string, program: Buffer): Buffer {
  const layer = tarOf({ program });
  const config = {
    os: 'linux',
    architecture: process.arch === 'arm64' ? 'arm64' : 'amd64',
    config: { Entrypoint: ['/program'] },
    rootfs: { type: 'layers', diff_ids: [digestOf(layer)] },
  };
  const manifest = [{ Config: 'config', RepoTags: [reference], Layers: ['layer'] }];

  return tarOf({ layer, config: Buffer.from(JSON.stringify(config)), 'manifest.json': Buffer.from(JSON.stringify(manifest)) });
}

function tarOf(files: Record<string, Buffer>): Buffer {
  const file = { type: '0', linkPath: '', mode: 0o755, uid: 0, gid: 0, modified: '0', deviceMajor: 0, deviceMinor: 0 };
  const entries = Object.entries(files).flatMap(([path, body]) => [
    encodeHeader({ ...file, path, sizeBytes: body.length, attributes: new Map() }),
    body,
    Buffer.alloc(paddingBytes(body.length)),
  ]);
  return Buffer.concat([...entries, Buffer.alloc(2 * blockBytes)]);
}
