/** The cluster's audit record, which `kontiki audit` shows. src/api/audit decides what enters it. */

import type { AuditRecord } from '../../api/audit/entries.ts';
import type { Handlers, RpcClient } from '../../rpc/table.ts';
import type { ClusterStore } from '../../store/types.ts';
import { hasWrongClock } from '../alert-record.ts';
import { type PartContext, Reconciler } from '../part.ts';
import { AuditWriter } from './node.ts';
import { auditReader } from './reader.ts';

const expiryIntervalMs = 3_600_000;

/** It starts before the API, so that it stops after the last request. */
export function auditRecordPart(node: PartContext & { encryption: { store: ClusterStore }; remote(peer: string): RpcClient }) {
  const { config, identity, paths, host, clock, logger } = node;
  const { store } = node.encryption;
  const writer = node.run(
    new AuditWriter({
      store,
      node: { id: identity.id, nodeName: config.nodeName, incarnation: identity.incarnation },
      files: host.files,
      handoverFile: paths.auditHandover,
      clock,
      logger,
    }),
  );

  // Two readings of the clock, an hour apart, must agree that a day has expired. So a brief jump deletes nothing.
  let previousMs = 0;
  const expire = async (signal: AbortSignal) => {
    const atMs = Math.min(previousMs, clock.wallMs());
    previousMs = clock.wallMs();
    if (atMs > 0 && !hasWrongClock(store.local)) await writer.expire(atMs, signal);
  };
  const failure = 'failed to delete expired audit entries';
  node.run(new Reconciler({ name: 'audit expiry', clock, logger, intervalMs: expiryIntervalMs, reconcile: expire, failure }));

  const flush = (id: string, signal: AbortSignal) =>
    id === identity.id ? writer.flush(signal) : node.remote(id).call('POST /cluster/flush-audit', undefined, signal);
  const auditRecord: AuditRecord = { add: (entry) => writer.add(entry), read: auditReader({ store, clock, flush }) };
  const handlers: Handlers<'POST /cluster/flush-audit'> = {
    'POST /cluster/flush-audit': (_request, signal) => writer.flush(signal),
  };
  return { auditRecord, handlers };
}
