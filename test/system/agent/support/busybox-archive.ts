/** A Docker archive of one image with the host's static busybox, as `docker save` would write it. */

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { staticBusybox } from '../../../../scripts/image-archive.ts';

const programs = [
  'sh',
  'sleep',
  'cat',
  'echo',
  'ls',
  'id',
  'env',
  'true',
  'false',
  'hostname',
  'nc',
  'httpd',
  'wget',
  'head',
  'yes',
  'tty',
  'stat',
  'touch',
  'mount',
  'kill',
  'dd',
  'test',
  'pwd',
  'readlink',
  'trap',
  'stty',
  'grep',
  'sed',
  'date',
  'mkdir',
  'rm',
  'ln',
  'tail',
  'wc',
];

/** Writes the archive into `dir` and returns its path. */
export function busyboxArchive(dir: string, reference: string): string {
  const root = join(dir, 'root');
  for (const dir of ['bin', 'etc', 'tmp', 'proc', 'sys', 'dev', 'var', 'home']) mkdirSync(join(root, dir), { recursive: true });
  copyFileSync(staticBusybox, join(root, 'bin', 'busybox'));
  for (const program of programs) symlinkSync('busybox', join(root, 'bin', program));
  writeFileSync(join(root, 'etc', 'passwd'), 'root:x:0:0:root:/:/bin/sh\nweb:x:101:102:web:/home:/bin/sh\n');
  writeFileSync(join(root, 'etc', 'group'), 'root:x:0:\nweb:x:102:\nlog:x:103:web\n');
  const config = { Env: ['PATH=/bin', 'FROM_IMAGE=yes'], Cmd: ['sh', '-c', 'echo default command'], WorkingDir: '/' };
  return dockerArchive(dir, reference, config);
}

/** An image of the files in `dir`/root. */
export function dockerArchive(dir: string, reference: string, run: object): string {
  const image = join(dir, 'image');
  mkdirSync(image);
  execFileSync('tar', ['-C', join(dir, 'root'), '-cf', join(image, 'layer.tar'), '.']);
  const diffId = createHash('sha256')
    .update(readFileSync(join(image, 'layer.tar')))
    .digest('hex');
  const config = JSON.stringify({
    architecture: 'amd64',
    os: 'linux',
    config: run,
    rootfs: { type: 'layers', diff_ids: [`sha256:${diffId}`] },
    history: [{ created_by: 'test' }],
  });
  const configName = `${createHash('sha256').update(config).digest('hex')}.json`;
  writeFileSync(join(image, configName), config);
  writeFileSync(
    join(image, 'manifest.json'),
    JSON.stringify([{ Config: configName, RepoTags: [reference], Layers: ['layer.tar'] }]),
  );
  const archive = join(dir, 'image.tar');
  execFileSync('tar', ['-C', image, '-cf', archive, 'manifest.json', configName, 'layer.tar']);
  return archive;
}
