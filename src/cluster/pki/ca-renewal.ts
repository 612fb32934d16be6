/** Renews the cluster's CA certificate early enough for all holders of a copy to get the new one. */
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { type AuthorityRecord, authorityRecord } from '../../records/cluster-records.ts';
import { authorityEndMs, authorityOf, type PkiHost, renewAuthority } from '../../records/pki.ts';
import type { ClusterStore } from '../../store/types.ts';

/** Half of its lifetime. Copies are in kubeconfigs, whose certificates last a year, and in pods and Secrets. */
const restMs = 5 * 365 * 86_400_000;

export const isAuthorityOld = (authority: AuthorityRecord, clock: Clock) => authorityEndMs(authority) - clock.wallMs() < restMs;

/** Updates `shared`, which all parts of this node use, to `present`. Returns whether they differed. */
export function adoptAuthority(shared: AuthorityRecord, present: AuthorityRecord): boolean {
  if (isDeepStrictEqual(shared, present)) return false;
  delete shared.former;
  delete shared.tokenHash;
  Object.assign(shared, present);
  return true;
}

/** The cluster's CA, renewed if it is old. `store` decrypts it. */
export async function youngAuthority(
  { store, host, logger }: { store: ClusterStore; host: PkiHost; logger: Logger },
  signal: AbortSignal,
): Promise<AuthorityRecord> {
  for (;;) {
    await store.barrier(signal);
    const { unchanged } = authorityRecord.read(store);
    const present = authorityOf(store);
    if (!isAuthorityOld(present, host.clock)) return present;
    const renewed = await renewAuthority(present, host);
    const { ok } = await store.write({ conditions: [unchanged], operations: [authorityRecord.put(renewed)] }, signal);
    // Another node was faster.
    if (!ok) continue;
    const formerUntil = new Date(authorityEndMs(present)).toISOString();
    logger.info({ formerUntil }, 'renewed the cluster CA certificate; the previous one stays valid until it expires');
    return renewed;
  }
}
