/** Renews the certificate of the cluster's authority while everybody who has a copy of it can still get the new one. */
import { isDeepStrictEqual } from 'node:util';
import { decodeJson } from '../../lib/bytes.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { NodeError } from '../../lib/node-error.ts';
import { type AuthorityRecord, authorityKey, encodeRecord } from '../../records/cluster-records.ts';
import { authorityEndMs, renewAuthority } from '../../records/pki.ts';
import type { ClusterStore, StoreReader } from '../../store/types.ts';

/** Throws NodeError 'NotAMember' when the record is missing. */
export function authorityOf(store: StoreReader): AuthorityRecord {
  const record = store.get(authorityKey);
  if (!record) throw new NodeError('NotAMember', 'this node has not joined the cluster yet');
  return decodeJson<AuthorityRecord>(record.value);
}

/** Half of its life. Copies are in kubeconfig files, which hold a year's certificate, and in pods and Secrets. */
const restMs = 5 * 365 * 86_400_000;

export const isAuthorityOld = (authority: AuthorityRecord, clock: Clock) => authorityEndMs(authority) - clock.wallMs() < restMs;

/** Changes `shared`, which all parts of this machine use, into `present`. Returns whether they differed. */
export function adoptAuthority(shared: AuthorityRecord, present: AuthorityRecord): boolean {
  if (isDeepStrictEqual(shared, present)) return false;
  delete shared.former;
  delete shared.tokenHash;
  Object.assign(shared, present);
  return true;
}

/** The authority as the cluster has it, renewed if it is old. `store` shows it decrypted. */
export async function youngAuthority(
  { store, clock, logger }: { store: ClusterStore; clock: Clock; logger: Logger },
  signal: AbortSignal,
): Promise<AuthorityRecord> {
  for (;;) {
    await store.barrier(signal);
    const modRevision = store.get(authorityKey)?.modRevision ?? 0;
    const present = authorityOf(store);
    if (!isAuthorityOld(present, clock)) return present;
    const renewed = await renewAuthority(present, clock);
    const { ok } = await store.write(
      {
        conditions: [{ key: authorityKey, modRevision }],
        operations: [{ type: 'put', key: authorityKey, value: encodeRecord(renewed) }],
      },
      signal,
    );
    // Otherwise another machine was faster.
    if (!ok) continue;
    const formerUntil = new Date(authorityEndMs(present)).toISOString();
    logger.info({ formerUntil }, 'renewed the cluster CA certificate; the previous one stays valid until it expires');
    return renewed;
  }
}
