/** The response of `kontiki audit` and its text, for the CLI and the dashboard. It runs in browsers too. Pure. */

export const auditPath = '/kontiki/audit';
/** Exists only for RBAC. Its verb is `list`. */
export const auditResource = { group: 'kontiki.io', resource: 'auditrecords' };
export const auditorRole = 'kontiki:auditor';

/** The verb of a `secret-read` by a diagnosis, which shows the user no value. */
export const checkVerb = 'check';

/** `impersonation` is an impersonated request that has no other action. An `operation` is a command such as a reboot. */
export type RecordedAction =
  | 'secret-read'
  | 'exec'
  | 'attach'
  | 'port-forward'
  | 'proxy'
  | 'token'
  | 'certificate'
  | 'revocation'
  | 'operation'
  | 'sign-in'
  | 'impersonation'
  | 'refused';

/** Who made a request, and what for. */
export interface RequestSummary {
  /** The authenticated user. */
  user: string;
  /** The impersonated user. */
  as?: string | undefined;
  address?: string | undefined;
  program?: string | undefined;
  verb?: string | undefined;
  /** For example `deployments.apps`. */
  resource?: string | undefined;
  subresource?: string | undefined;
  namespace?: string | undefined;
  name?: string | undefined;
  /** The path of a request for no resource, the program of an exec, or what has changed. */
  detail?: string | undefined;
  /** The HTTP status of a refused request. */
  code?: number | undefined;
}

export interface AuditItem extends RequestSummary {
  /** A `change` is from the object history. Its `verb` is in the past tense. */
  action: RecordedAction | 'change';
  at: string;
  /** The last time, if `count` is above 1. */
  lastAt?: string;
  count: number;
  revision?: number;
}

/** A period in which items may be missing. Without `from` it has no known start, and without `to` it lasts until now. */
export type AuditGap = { from?: string; to?: string } & (
  | { reason: 'record-horizon' | 'history-horizon' | 'history-gap' | 'search-limit' | 'no-quorum' }
  | { reason: 'node-lost' | 'node-silent'; node: string }
  | { reason: 'dropped'; user?: string; count: number }
  | { reason: 'busy-object'; user: string; object: string }
);

export interface AuditReport {
  /** The latest ones, oldest first. */
  items: AuditItem[];
  /** Whether the limit has cut off older items. They are all from before the first item's time. */
  more: boolean;
  missing: AuditGap[];
  /** Set if the caller may see only these namespaces. */
  namespaces?: string[];
  /** If nothing is known of the requested user: one with a similar name. */
  similarUser?: string;
  /** Set if the requested object does not exist, and neither the record nor the history has it in this period. */
  unknownObject?: string;
}

export const actorText = ({ user, as }: AuditItem): string => (as === undefined ? user : `${user} as ${as}`);

export function objectText({ resource, name, subresource }: AuditItem): string {
  return [resource, name, subresource].filter(Boolean).join('/');
}

export function actionText({ action, verb, code }: AuditItem): string {
  if (action === 'refused') return `refused ${verb} (${code})`;
  if (action === 'change' || action === 'impersonation') return verb ?? action;
  if (action === 'secret-read') return verb === checkVerb ? 'checked Secret (not shown)' : `read Secret (${verb})`;
  return action === 'token' || action === 'certificate' ? `new ${action}` : action;
}

export function gapText(gap: AuditGap, timeText: (iso: string) => string): string {
  const [from, to] = [gap.from, gap.to].map((time) => time && timeText(time));
  const period = from ? `from ${from} ${to ? `to ${to}` : 'until now'}` : `before ${to ?? 'now'}`;
  switch (gap.reason) {
    case 'record-horizon':
      return `Requests ${period} are missing: the record starts there.`;
    case 'history-horizon':
      return `Changes ${period} may be missing: on the responding node, the object history is complete only from then.`;
    case 'history-gap':
      return `Changes ${period} are missing: the object history has a gap.`;
    case 'search-limit':
      return `Changes ${period} were not searched: use kontiki audit --until ${gap.to}`;
    case 'no-quorum':
      return 'The cluster has no quorum: the latest requests and changes may be missing.';
    case 'node-lost':
      return `Requests to ${gap.node} ${period} may be missing: it crashed, was removed or ran an older release, or a backup was restored.`;
    case 'node-silent':
      return `Requests to ${gap.node} ${period} may be missing: it is unreachable, or runs an older release.`;
    case 'dropped':
      return `${gap.count} requests of ${gap.user ?? 'several users'} ${period} were only counted: they exceeded their share of the record.`;
    case 'busy-object':
      return `Changes of ${gap.object} by ${gap.user} ${period} are left out: see kontiki history.`;
  }
}
