/** Renews the certificate of the cluster's authority while everybody who has a copy of it can still get the new one. */
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { type AuthorityRecord, authorityRecord } from '../../records/cluster-records.ts';
import { authorityEndMs, authorityOf, type PkiHost, renewAuthority } from '../../records/pki.ts';
import type { ClusterStore } from '../../store/types.ts';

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
    // Otherwise another machine was faster.
    if (!ok) continue;
    const formerUntil = new Date(authorityEndMs(present)).toISOString();
    logger.info({ formerUntil }, 'renewed the cluster CA certificate; the previous one stays valid until it expires');
    return renewed;
  }
}
