/** Usage history of nodes, pods and volumes, as agents store it, the API serves it and `kontiki top` draws it. Pure. */

export const usageKinds = ['nodes', 'pods', 'volumes'] as const;
export type UsageKind = (typeof usageKinds)[number];

/**
 * The fields in on-disk order, so new ones go at the end. `unit`: the stored resolution. `peak`: aggregate by maximum instead of
 * mean, because peaks fill disks and cause kills.
 */
export const usageFields = {
  /** Millicores. */
  cpu: { unit: 1, peak: false },
  /** The working set in bytes. */
  memory: { unit: 64 * 1_024, peak: true },
  /** Used bytes: of a node's data disk, of a pod's writes outside its volumes, or of a volume. */
  disk: { unit: 64 * 1_024, peak: true },
  /** The capacity of the disk or volume, in bytes. */
  size: { unit: 64 * 1_024, peak: true },
  /** Bytes per second. */
  received: { unit: 64, peak: false },
  sent: { unit: 64, peak: false },
  /** The percentage of time in which some task stalled on CPU, memory or I/O. */
  cpuPressure: { unit: 0.1, peak: false },
  memoryPressure: { unit: 0.1, peak: false },
  ioPressure: { unit: 0.1, peak: false },
} as const;
export type UsageField = keyof typeof usageFields;
export const usageFieldNames = Object.keys(usageFields) as UsageField[];

/** Unknown values are omitted. */
export type UsageValues = Partial<Record<UsageField, number>>;

/** A volume is identified by its PVC. */
export interface UsageSubject {
  kind: UsageKind;
  namespace?: string;
  name: string;
  /** Distinguishes pods of the same name. */
  uid?: string;
}

export interface UsagePoint {
  atMs: number;
  values: UsageValues;
}

export interface UsageHistory extends UsageSubject {
  node: string;
  /** In chronological order. A gap means that the subject or its node was not running. */
  points: UsagePoint[];
}

/** The response format: one column per known field, with null for missing values. `at`: seconds since 1970. */
export type UsageColumns = Omit<UsageHistory, 'points'> & { at: number[] } & Partial<Record<UsageField, (number | null)[]>>;

export interface UsageResponse {
  items: UsageColumns[];
  /** Nodes that did not respond. */
  missing: string[];
}

export function columnsOf({ points, ...subject }: UsageHistory): UsageColumns {
  const columns: UsageColumns = { ...subject, at: points.map(({ atMs }) => Math.round(atMs / 1_000)) };
  for (const field of usageFieldNames) {
    if (points.some(({ values }) => values[field] !== undefined))
      columns[field] = points.map(({ values }) => values[field] ?? null);
  }
  return columns;
}

/** Aggregates points into one, by the maximum or mean of each field. */
export function combined(points: readonly UsagePoint[]): UsageValues {
  const values: UsageValues = {};
  for (const field of usageFieldNames) {
    const known = points.flatMap((point) => point.values[field] ?? []);
    if (known.length === 0) continue;
    const { unit, peak } = usageFields[field];
    const value = peak ? Math.max(...known) : known.reduce((sum, one) => sum + one, 0) / known.length;
    values[field] = Number((Math.round(value / unit) * unit).toFixed(1));
  }
  return values;
}

/** One point per non-empty `stepMs` interval, with the time of its last input point. */
export function downsampled(points: readonly UsagePoint[], stepMs: number): UsagePoint[] {
  const slots = new Map<number, UsagePoint[]>();
  for (const point of points) {
    const slot = Math.floor(point.atMs / stepMs);
    const together = slots.get(slot);
    if (together) together.push(point);
    else slots.set(slot, [point]);
  }
  return [...slots.values()].map((together) => ({ atMs: together.at(-1)?.atMs ?? 0, values: combined(together) }));
}
