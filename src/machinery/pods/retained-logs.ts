/** The API for the logs of deleted pods. Runs in a browser too. */

/** Query: `namespace`, and optionally `of=KIND/NAME` and `deletedNamespace`. Returns a RetainedList. */
export const retainedLogsPath = '/kontiki/logs';
/** See `retainedTextUrl`. Returns a RetainedText. */
export const retainedTextPath = '/kontiki/logs/text';

/** The namespace with this name and `uid`. Without one, all that have had the name, but not that with `exceptUid`. */
export interface NamespaceScope {
  /** Missing: any name. */
  name?: string;
  uid?: string | undefined;
  exceptUid?: string | undefined;
}

export const isInScope = ({ name, uid, exceptUid }: NamespaceScope, namespace: string, namespaceUid: string): boolean =>
  uid === undefined ? (name ?? namespace) === namespace && namespaceUid !== exceptUid : namespaceUid === uid;

/** `subjects`: KIND/NAME of pods and workloads. An empty list selects all pods. */
export const isSelected = ({ name, owners }: Pick<RetainedPod, 'name' | 'owners'>, subjects: readonly string[]): boolean =>
  subjects.length === 0 || subjects.some((subject) => subject === `pod/${name}` || owners.includes(subject));

export interface RetainedRun {
  container: string;
  /** The container's restart count during this run. */
  attempt: number;
  image: string;
  exitCode?: number | undefined;
  reason?: string | undefined;
}

export interface RetainedPod {
  uid: string;
  name: string;
  namespace: string;
  node: string;
  /** Such as `replicaset/web-5d9` and `deployment/web`. */
  owners: string[];
  deletedAt: string;
  /** The last two runs of each container, the older first. */
  runs: RetainedRun[];
}

export interface RetainedList {
  /** The pod that was deleted last comes first. */
  items: RetainedPod[];
  /** The nodes that did not respond, and may have more. */
  unreachable: string[];
}

export interface RetainedText {
  text: string;
  /** Some of the requested lines are missing at the start, because of the size limit of a response. */
  truncated: boolean;
}

/** Both queries, for callers inside the daemon. */
export interface RetainedLogs {
  list(query: URLSearchParams): Promise<RetainedList>;
  text(query: URLSearchParams): Promise<RetainedText>;
}

export function retainedTextUrl(
  { namespace, node, uid }: RetainedPod,
  { container, attempt }: RetainedRun,
  {
    tailLines,
    timestamps,
    deletedNamespace,
  }: { tailLines?: number; timestamps?: boolean; deletedNamespace?: boolean | undefined } = {},
): string {
  const query = new URLSearchParams({ namespace, node, uid, container, attempt: String(attempt) });
  if (tailLines !== undefined) query.set('tailLines', String(tailLines));
  if (timestamps) query.set('timestamps', 'true');
  if (deletedNamespace) query.set('deletedNamespace', 'true');
  return `${retainedTextPath}?${query}`;
}

/** The types of Kubernetes would bring those of Node.js into the dashboard. */
interface OwnedPod {
  metadata: { ownerReferences?: readonly { kind: string; name: string }[]; labels?: Record<string, string> };
}

/** A Deployment and a CronJob are derived from the names that they give: the object in between may be gone. */
export function ownersOf({ metadata: { ownerReferences = [], labels = {} } }: OwnedPod): string[] {
  const hashSuffix = `-${labels['pod-template-hash']}`;
  const scheduleSuffix = /-\d{8,}$/;

  return ownerReferences.flatMap(({ kind, name }) => {
    const owner = `${kind.toLowerCase()}/${name}`;
    if (kind === 'ReplicaSet' && name.endsWith(hashSuffix)) return [owner, `deployment/${name.slice(0, -hashSuffix.length)}`];
    if (kind === 'Job' && scheduleSuffix.test(name)) return [owner, `cronjob/${name.replace(scheduleSuffix, '')}`];
    return [owner];
  });
}
