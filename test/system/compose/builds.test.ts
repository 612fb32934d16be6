/** Builds with the real Podman and Buildah, and imports as a namespace's user. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { provideImages } from '../../../src/cli/compose/build.ts';
import { converted } from '../../../src/cli/compose/compose-files.ts';
import { runConfigOf } from '../../../src/images/index.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { test } from '../../support/uvu.ts';
import { sessionOf } from '../../unit/compose-engine/stage.ts';
import { type ImportingCluster, importingCluster } from '../images/importing-cluster.ts';

const files = {
  'compose.yaml': `
name: shop
services:
  web:
    depends_on: [tools]
    build:
      context: web
      additional_contexts: {parent: "service:base"}
      platforms: [linux/amd64, linux/s390x]
      tags: [worker, "invalid:"]
      cache_from: ["web:latest", type=gha]
      cache_to: [type=gha]
      ulimits: {nofile: {soft: 100, hard: 200}}
      shm_size: 1gb
      privileged: true
      sbom: true
  worker: {image: "worker:latest"}
  tools: {image: localhost/tools, platform: linux/amd64, build: {context: base, dockerfile_inline: "FROM scratch\\nCOPY tool /"}}
  base: {build: base}`,
  'base/Dockerfile': 'FROM scratch\nCOPY version /',
  'base/Containerfile': 'INVALID',
  'base/tool': 'mark-tool',
  'base/version': 'mark-first',
  'web/Dockerfile': `FROM parent
COPY --from=localhost/tools /tool /
COPY . /
SHELL ["/bin/bash", "-c"]
HEALTHCHECK CMD check
CMD serve "$PORT"`,
  'web/Dockerfile.dockerignore': 'private',
  'web/.dockerignore': 'public',
  'web/.containerignore': 'public',
  'web/private': 'mark-private',
  'web/public': 'mark-public',
};

let cluster: ImportingCluster;

function write(path: string, text: string): string {
  const file = join(cluster.dir, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
  return file;
}

test.before.each(async () => {
  cluster = await importingCluster();
  for (const [path, text] of Object.entries(files)) write(path, text);

  const { dir } = cluster;
  const storage = `[storage]\ndriver = "vfs"\ngraphroot = "${dir}/store"\nrunroot = "${dir}/run"\n`;
  const engine = `[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "none"\ntmp_dir = "${dir}/run/engine"\n`;
  process.env.CONTAINERS_STORAGE_CONF = write('storage.conf', storage);
  process.env.CONTAINERS_CONF = write('containers.conf', engine);
});
test.after.each(() => cluster.close());

for (const engine of ['podman', 'buildah'] as const) {
  test(`${engine} builds on other services' images, and reads the files as Docker does`, async () => {
    const api = await cluster.userOf('shop', 'edit');
    const found = converted({ file: [join(cluster.dir, 'compose.yaml')], services: ['web', 'worker'] });
    const build = () => provideImages({ ...sessionOf(api.client, systemClock), ...api }, found, { build: true, engine }, 60_000);
    const blobs = () => cluster.blobFiles('a').map((file) => readFileSync(file, 'latin1'));
    const marks = () =>
      [
        ...new Set(
          blobs()
            .join()
            .match(/mark-\w+/g),
        ),
      ].sort();

    const pinned = await build();
    assert.is(pinned.get('worker'), pinned.get('web')!.replace('shop-web', 'worker'));
    assert.equal(marks(), ['mark-first', 'mark-public', 'mark-tool']);

    const { cmd, healthcheck } = runConfigOf(JSON.parse(blobs().find((blob) => blob.includes('"Healthcheck"'))!).config);
    assert.equal(cmd, ['/bin/bash', '-c', 'serve "$PORT"']);
    assert.equal(healthcheck, { test: ['CMD-SHELL', 'check'], shell: ['/bin/bash', '-c'], startPeriodMs: 0 });

    write('base/version', 'mark-second');
    await build();
    assert.ok(marks().includes('mark-second'));
  });
}

test.run();
