/** Records that the cluster has all defaults, for nodes of 1.3.0 and for a rollback (docs/adr/0080-changed-defaults.md). */

import { retriedWriter } from '../../data-dir/retried-write.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import type { Handlers } from '../../rpc/table.ts';
import type { ClusterStore } from '../../store/types.ts';
import { type PartContext, Reconciler } from '../part.ts';
import { defaultNames } from './names.ts';
import { adoptAll, defaultsOfNodes, hasAllDefaults } from './record.ts';

/** After this time the node starts without a quorum, and writes the record later. */
const quorumWaitMs = 5_000;
const retryMs = 5_000;
const retrying = 'failed to record the adopted defaults; retrying';

/** After a rollback, the agent of 1.3.0 starts with the defaults in this file, before it reaches the cluster. */
export function defaultsFilePart(node: PartContext): void {
  const { files } = node.host;
  const path = node.paths.adoptedDefaults;
  const names = defaultNames.join('\n');
  if (files.read(path) !== names) retriedWriter(node, path, retrying)(() => files.write(path, names));
}

/** It precedes the agent's start, which replaces the version in the Node. */
export async function defaultsPart(node: PartContext & { encryption: { store: ClusterStore } }) {
  const { clock, logger } = node;
  const { store } = node.encryption;

  // The store itself refuses reads while the state is repaired.
  const { local } = store;
  if (!hasAllDefaults(local)) {
    const implied = defaultsOfNodes(local);
    const reconcile = async (signal: AbortSignal) => {
      if (!hasAllDefaults(local)) await adoptAll(store, implied, signal);
    };
    const failure = (error: unknown) => logger.debug({ error }, retrying);

    await reconcile(timeoutSignal(clock, quorumWaitMs, node.signal)).catch(failure);
    if (!hasAllDefaults(local))
      node.run(new Reconciler({ name: 'adopted defaults', clock, logger, intervalMs: retryMs, reconcile, failure }));
  }

  // `migrate import` of 1.3.0 requests this, and so does `upgrade check` while a node runs 1.3.0.
  const handlers: Handlers<'GET /defaults'> = { 'GET /defaults': async () => ({ pending: [] }) };
  return { handlers };
}
