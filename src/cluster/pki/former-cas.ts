/** Who still uses certificates of former authorities, or knows only these. Pure. */
import { isTrusted, type KnownCertificate } from '../../api/access/certificates/records.ts';
import { authorityId } from '../../machinery/access/credentials.ts';
import type { Pod } from '../../machinery/types.ts';
import type { AuthorityRecord, FormerAuthority } from '../../records/cluster-records.ts';

/** Pods find the new certificate within this time, also on a machine that is behind. */
const publishedMs = 60_000;
const publishedIn = 'kube-root-ca.crt';
/** Machines renew the kubeconfig on their disks themselves. Somebody may have a copy, who then uses it. */
const copyMs = 30 * 86_400_000;

/** Asked for at each request, and costly. */
const ids = new Map<string, string>();
const idsMax = 16;

function idOf(cert: string): string {
  const known = ids.get(cert);
  if (known !== undefined) return known;
  if (ids.size >= idsMax) ids.clear();
  const id = authorityId(cert);
  ids.set(cert, id);
  return id;
}

/** The wall time since which somebody may sign certificates as the authority with this id; undefined: nobody does. */
export function lostSinceMs({ cert, former = [] }: AuthorityRecord, id: string | undefined): number | undefined {
  const times = former.flatMap(({ lostMs }) => lostMs ?? []);
  if (times.length === 0 || id === idOf(cert)) return undefined;
  const signer = former.find((each) => idOf(each.cert) === id);
  // With the key of an authority one can make others below it, which nobody here knows.
  return signer ? signer.lostMs : Math.min(...times);
}

/** What keeps an authority in use. */
export interface Users {
  /** The names of people and programs. */
  certificates: string[];
  /** The pods, as NAMESPACE/NAME. */
  pods: string[];
}

/** `live`: the certificates that are good at `nowMs` (wall time). */
export function usersOf(
  { cert, replacedMs, lostMs }: FormerAuthority,
  { live, pods, nowMs }: { live: readonly KnownCertificate[]; pods: readonly Pod[]; nowMs: number },
): Users {
  const id = idOf(cert);
  const own = live
    .filter((one) => one.authority === id && (lostMs === undefined || isTrusted(one, lostMs)))
    .filter(({ purpose, usedMs = 0 }) => purpose !== 'machine' || nowMs - usedMs < copyMs);
  const old = pods.filter((pod) => readsAuthority(pod) && runsSinceMs(pod) < replacedMs + publishedMs);
  return {
    certificates: [...new Set(own.map(({ name }) => name))].sort(),
    pods: old.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`).sort(),
  };
}

/** Programs read the certificate when they start, and seldom again. */
function readsAuthority({ spec }: Pod): boolean {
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
