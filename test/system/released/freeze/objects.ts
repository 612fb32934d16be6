/** Stores objects of many kinds on one node, and saves its data directory, a backup and a token. open.test.ts opens them. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { KubeObject } from '../../../../src/machinery/kinds/types.ts';
import { SoloNode } from '../../../support/solo-node.ts';
import { untilWith } from '../../../support/until.ts';
import { archiveWithDataDirs } from './archive.ts';

/** They expire or change by themselves. */
const shortLived = /^(events|leases|componentstatuses)\b|\.metrics\./;

/** What was applied for the release in `dir`. */
function manifestsOf(dir: string): object[] {
  const { items } = JSON.parse(gunzipSync(readFileSync(join(dir, 'expected.json.gz'))).toString()) as { items: KubeObject[] };
  const texts = items.flatMap(({ metadata }) => metadata.annotations?.['kubectl.kubernetes.io/last-applied-configuration'] ?? []);
  return [...new Set(texts)].map((text) => JSON.parse(text));
}

export async function freezeObjects(previousDir: string, dir: string): Promise<void> {
  const node = new SoloNode('kontiki');
  const until = untilWith({ intervalMs: 500, ignoresErrors: true, details: () => node.log() });
  try {
    await node.start();
    const file = join(node.dir, 'objects.json');
    writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items: manifestsOf(previousDir) }));
    // Some need a namespace or a CRD that comes later.
    await until(() => node.kubectl('apply', '-f', file));
    await until(() => node.kubectl('wait', 'pvc/data-db-0', '-n', 'shop', '--for=jsonpath={.status.phase}=Bound'));
    writeFileSync(join(dir, 'token'), await node.kubectl('create', 'token', 'robot', '-n', 'shop', '--duration=87600h'));

    const types = (await node.kubectl('api-resources', '--verbs=list', '-o', 'name')).trim().split('\n');
    const lasting = types.filter((type) => !shortLived.test(type)).join(',');
    writeFileSync(join(dir, 'expected.json.gz'), gzipSync(await node.kubectl('get', lasting, '-A', '-o', 'json')));
    const { code, stderr } = await node.kontiki('backup', 'create', join(dir, 'snapshot.kontiki'));
    if (code !== 0) throw new Error(stderr);

    await node.stop();
    const stored = join(node.dir, 'stored');
    mkdirSync(stored);
    archiveWithDataDirs(stored, { data: node.dataDir }, join(dir, 'data.tar.zst'));
  } finally {
    await node.close();
  }
}
