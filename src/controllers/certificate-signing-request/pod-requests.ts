/** Deletes old PodCertificateRequests, whose certificates the node has long since fetched. */
import { periodLeftMs } from '../../lib/stored-time.ts';
import { keyOf, splitKey } from '../../machinery/client/informer.ts';
import * as r from '../../machinery/resources.ts';
import { ifFound } from '../../machinery/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { timeMs } from '../pod-state.ts';
import { queueController } from '../queue-controller.ts';

const keptMs = 900_000;

export function podCertificateRequestCleaner(context: ControllerContext): Controller {
  const { client, clock } = context;
  const requests = context.informer(r.podCertificateRequests);
  const keysOf = r.podCertificateRequests;
  const controller = queueController(context, { name: 'podcertificaterequest-cleaner', keysOf, concurrency: 1, reconcile });
  requests.onChange(({ type, object }) => {
    if (type !== 'deleted') controller.queue.add(keyOf(object));
  });

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { namespace = '', name } = splitKey(key);
    const request = requests.get(namespace, name);
    if (!request || request.metadata.deletionTimestamp) return;
    const leftMs = periodLeftMs(timeMs(request.metadata.creationTimestamp) ?? 0, keptMs, clock.wallMs());
    if (leftMs > 0) return controller.queue.addAfter(key, leftMs);
    const preconditions = { uid: request.metadata.uid ?? '' };
    await ifFound(client.delete(r.podCertificateRequests, name, { namespace, preconditions, signal }));
  }

  return controller;
}
