/** The production checklist, as `kontiki doctor` and the dashboard show it. It is advice: no item is a problem or fires an alert. Pure. */

/** In the order in which they are best closed. */
export const checklistIds = [
  'quorum',
  'firewall',
  'api-address',
  'ingress-address',
  'recovery-key',
  'backups',
  'volume-backups',
  'verified-backup',
  'alerts',
  'heartbeat',
] as const;

export type ChecklistId = (typeof checklistIds)[number];

export interface ChecklistItem {
  id: ChecklistId;
  /** `unknown`: it could not be checked. An item that is done is never `dismissed`. */
  state: 'done' | 'open' | 'dismissed' | 'unknown';
  message: string;
  /** The command that closes it. Words in capitals are placeholders. */
  command?: string;
}

export interface Checklist {
  items: ChecklistItem[];
}

// These are annotations of ClusterSettings and not keys, since commands write them.

/** The IDs of the dismissed items, comma-separated. */
export const dismissedAnnotation = 'kontiki.io/dismissed-checks';
/** What `kontiki backup verify` has last found valid: the repository's ID, then the recovery keys, comma-separated. */
export const verifiedAnnotation = 'kontiki.io/verified-backups';

/** ClusterSettings. The dashboard cannot import its type. */
interface Annotated {
  metadata: { resourceVersion?: string; annotations?: Record<string, string> };
}

export function listIn(settings: Annotated | undefined, annotation: string): string[] {
  return (settings?.metadata.annotations?.[annotation] ?? '').split(',').flatMap((word) => word.trim() || []);
}

/** A merge patch for ClusterSettings. It gives a conflict if the object has changed since it was read. */
export function dismissalPatch(settings: Annotated, id: ChecklistId, isDismissed: boolean) {
  const others = listIn(settings, dismissedAnnotation).filter((other) => other !== id);
  const value = [...others, ...(isDismissed ? [id] : [])].join() || null;
  return { metadata: { resourceVersion: settings.metadata.resourceVersion, annotations: { [dismissedAnnotation]: value } } };
}
