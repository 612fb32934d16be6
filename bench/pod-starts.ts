import { join } from 'node:path';
import { busyboxImage, writeImageArchive } from '../scripts/image-archive.ts';
import { pods } from '../src/machinery/resources/resources.ts';
import type { Lab } from '../test/support/lab.ts';

const namespace = 'default';
const spec = { terminationGracePeriodSeconds: 0, containers: [{ name: 'a', image: 'busybox:1', command: ['sleep', '1000'] }] };

export async function importBusybox(lab: Lab): Promise<void> {
  const archive = join(lab.dir, 'image.tar');
  writeImageArchive(archive, busyboxImage('busybox:1'));
  await lab.kontiki('dev', 'image', 'import', archive);
}

/** Starts pods one after the other. Returns the times from create to Running, in ms. */
export function podStartTimes(lab: Lab, count: number): Promise<number[]> {
  return lab.request(async (client) => {
    const samples: number[] = [];
    for (let number = 0; number < count; number++) {
      const name = `start-${number}`;
      const startedMs = performance.now();
      const { resourceVersion } = (await client.create(pods, { metadata: { name }, spec }, { namespace })).metadata;
      const options = { namespace, fieldSelector: `metadata.name=${name}`, resourceVersion, signal: AbortSignal.timeout(60_000) };
      for await (const event of client.watch(pods, options)) {
        if (event.type !== 'BOOKMARK' && event.object.status?.phase === 'Running') break;
      }
      samples.push(performance.now() - startedMs);
      await client.delete(pods, name, { namespace, gracePeriodSeconds: 0 });
    }
    return samples;
  });
}
