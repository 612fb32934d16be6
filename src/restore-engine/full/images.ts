/** Sends the imported images of a backup to the nodes. */
import { Readable } from 'node:stream';
import { readable } from '../../backup/encryption.ts';
import type { ArchivedImage } from '../../cluster/backup/cli.ts';
import { Semaphore } from '../../lib/async/semaphore.ts';
import { errorMessage } from '../../lib/errors.ts';
import { delay } from '../../lib/time/clock.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { agentBlobsPath, isBlobId } from '../../machinery/pods/imported-images.ts';
import { nodes } from '../../machinery/resources/resources.ts';
import { attemptsMax, pollMs, type RunningRestore } from './context.ts';
import { imagesOf, type RestorePlan } from './plan.ts';

export interface ImageResult {
  node: string;
  id: string;
  problem?: string;
}

const nodesAtOnce = 4;

/** A node gets the images of the node that it replaces, and of those that nobody replaces. If its own are unknown, it gets all. */
export function imagesFor(node: string, former: RestorePlan['nodes'], successors: RunningRestore['successors']): ArchivedImage[] {
  const own = former.find(({ name }) => name === successors[node]);
  if (!own?.images) return imagesOf(former);

  const replaced = Object.values(successors);
  return imagesOf([...former.filter(({ name }) => !replaced.includes(name)), own]);
}

export async function restoreImages(restore: RunningRestore): Promise<ImageResult[]> {
  const { api, plan, successors, signal } = restore;
  const results: ImageResult[] = [];
  const restoreOn = async (node: string) => {
    for (const image of imagesFor(node, plan.nodes, successors))
      results.push({ node, id: image.id, problem: await sendWithRetries(restore, node, image) });
  };

  const slots = new Semaphore(nodesAtOnce);
  const { items } = await api.client.list(nodes);
  await Promise.all(items.filter(isReady).map(({ metadata }) => slots.run(signal, () => restoreOn(metadata.name))));
  return results;
}

/** Resolves with the last error, if all attempts fail. */
async function sendWithRetries(restore: RunningRestore, node: string, image: ArchivedImage): Promise<string | undefined> {
  const send = isBlobId(image.id) ? sendBlob : sendImage;
  for (let attempt = 1; ; attempt++) {
    const problem = await send(restore, node, image).then(() => undefined, errorMessage);
    if (problem === undefined || attempt === attemptsMax) return problem;
    await delay(restore.api.clock, 3 * attempt * pollMs, restore.signal);
  }
}

/** A part of an image that was imported into a namespace. */
async function sendBlob({ api, target, secrets }: RunningRestore, node: string, blob: ArchivedImage): Promise<void> {
  const agent = `/api/v1/nodes/${node}/proxy`;
  const present = await api.request<{ id: string }[]>('GET', `${agent}${agentBlobsPath}`);
  if (present.some(({ id }) => id === blob.id)) return;

  const content = Readable.from(readable(target.read(blob.path), secrets), { objectMode: false });
  await api.request('POST', `${agent}/restore${agentBlobsPath}/content?id=${blob.id}&size=${blob.sizeBytes}`, content);
}

async function sendImage({ api, target, secrets, progress }: RunningRestore, node: string, image: ArchivedImage): Promise<void> {
  const agent = `/api/v1/nodes/${node}/proxy`;
  const present = await api.request<{ id: string }[]>('GET', `${agent}/images`);

  if (!present.some(({ id }) => id === image.id)) {
    const archive = Readable.from(readable(target.read(image.path), secrets), { objectMode: false });
    const imported = await api.request<{ references: string[] }[]>('POST', `${agent}/restore/images`, archive);
    progress(`image ${imported.flatMap(({ references }) => references).join(', ')} is on ${node}`);
  }
  if (image.pinned) await api.request('POST', `${agent}/restore/images/pin?name=${image.id}`, {});
}
