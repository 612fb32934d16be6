/** Finds the clients that still use certificates of former CAs, or trust only these. Pure. */

import { isTrusted, type KnownCertificate } from '../../api/access/certificates/records.ts';
import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import { caId } from '../../machinery/access/credentials.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import type { CaRecord, FormerCa } from '../../records/cluster-records.ts';

/** Pods see the new certificate within this time, even on a lagging node. */
const publishedMs = 60_000;
const publishedIn = 'kube-root-ca.crt';
/** Nodes renew their own kubeconfigs. A copy of one counts only if it is in use. */
const copyMs = 30 * 86_400_000;

/** Cached: needed for each request, and expensive. */
const ids = new BoundedMap<string, string>('CA IDs', 16);

function idOf(cert: string): string {
  const known = ids.get(cert);
  if (known !== undefined) return known;
  const id = caId(cert);
  ids.set(cert, id);
  return id;
}

/** The wall time since which the CA with this ID may be compromised; undefined if it is not. */
export function lostSinceMs({ cert, former = [] }: CaRecord, id: string | undefined): number | undefined {
  const times = former.flatMap(({ lostMs }) => lostMs ?? []);
  if (times.length === 0 || id === idOf(cert)) return undefined;
  const signer = former.find((each) => idOf(each.cert) === id);
  // A CA's key can issue intermediate CAs that are unknown here.
  return signer ? signer.lostMs : Math.min(...times);
}

/** What keeps a CA in use. */
export interface Users {
  /** The names of users and clients. */
  certificates: string[];
  /** The pods, as NAMESPACE/NAME. */
  pods: string[];
}

/** `live`: the certificates that are valid at `nowMs` (wall time). */
export function usersOf(
  { cert, replacedMs, lostMs }: FormerCa,
  { live, pods, nowMs }: { live: readonly KnownCertificate[]; pods: readonly Pod[]; nowMs: number },
): Users {
  const id = idOf(cert);
  const own = live
    .filter((one) => one.authority === id && (lostMs === undefined || isTrusted(one, lostMs)))
    .filter(({ purpose, usedMs }) => purpose !== 'machine' || (usedMs !== undefined && nowMs - usedMs < copyMs));
  const old = pods.filter((pod) => readsCa(pod) && runsSinceMs(pod) < replacedMs + publishedMs);
  return {
    certificates: [...new Set(own.map(({ name }) => name))].sort(),
    pods: old.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`).sort(),
  };
}

/** Applications read the certificate at start, and seldom again. */
function readsCa({ spec }: Pod): boolean {
  return (spec?.volumes ?? []).some(
    ({ configMap, projected }) =>
      configMap?.name === publishedIn ||
      (projected?.sources ?? []).some((source) => source.configMap?.name === publishedIn || source.clusterTrustBundle),
  );
}

/** When the oldest running container started, in wall time; infinite when none runs. */
function runsSinceMs({ status }: Pod): number {
  const all = [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])];
  return Math.min(Number.POSITIVE_INFINITY, ...all.flatMap(({ state }) => Date.parse(state?.running?.startedAt ?? '') || []));
}
