/** The usage of machines, pods and volumes over time, as agents keep it, the API answers and `kontiki top` draws it. Pure. */

export const usageKinds = ['nodes', 'pods', 'volumes'] as const;
export type UsageKind = (typeof usageKinds)[number];

/**
 * What is known of each, in this order on disk, so a new one goes to the end. `unit`: the smallest difference that is kept. `peak`: of several
 * values the highest counts, as what fills up or is killed for it does so by its peak; of others the mean.
 */
export const usageFields = {
  /** Thousandths of a processor. */
  cpu: { unit: 1, peak: false },
  /** The working set in bytes. */
  memory: { unit: 64 * 1_024, peak: true },
  /** Used bytes: of a machine's data disk, of what a pod has written besides its volumes, or of a volume. */
  disk: { unit: 64 * 1_024, peak: true },
  /** The bytes that the disk or volume holds. */
  size: { unit: 64 * 1_024, peak: true },
  /** Bytes in a second. */
  received: { unit: 64, peak: false },
  sent: { unit: 64, peak: false },
  /** The share of time, in percent, in which something waited for a processor, for memory or for a disk. */
  cpuPressure: { unit: 0.1, peak: false },
  memoryPressure: { unit: 0.1, peak: false },
  ioPressure: { unit: 0.1, peak: false },
} as const;
export type UsageField = keyof typeof usageFields;
export const usageFieldNames = Object.keys(usageFields) as UsageField[];

/** What is not known is left out. */
export type UsageValues = Partial<Record<UsageField, number>>;

/** Whose usage it is. A volume is named by its claim. */
export interface UsageSubject {
  kind: UsageKind;
  namespace?: string;
  name: string;
  /** Pods of the same name are told apart by it. */
  uid?: string;
}

export interface UsagePoint {
  atMs: number;
  values: UsageValues;
}

export interface UsageHistory extends UsageSubject {
  node: string;
  /** The points in order of time. A gap: it did not run, or its machine did not. */
  points: UsagePoint[];
}

/** The form of answers: a column for each field that is known, with null where a value is missing. `at`: seconds since 1970. */
export type UsageColumns = Omit<UsageHistory, 'points'> & { at: number[] } & Partial<Record<UsageField, (number | null)[]>>;

export interface UsageAnswer {
  items: UsageColumns[];
  /** Machines that did not answer. */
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

/** One point for all: the highest or the mean value of each field. */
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

/** One point for each `stepMs` of time in which there were any; it has the time of the last of them. */
export function thinned(points: readonly UsagePoint[], stepMs: number): UsagePoint[] {
  const slots = new Map<number, UsagePoint[]>();
  for (const point of points) {
    const slot = Math.floor(point.atMs / stepMs);
    const together = slots.get(slot);
    if (together) together.push(point);
    else slots.set(slot, [point]);
  }
  return [...slots.values()].map((together) => ({ atMs: together.at(-1)?.atMs ?? 0, values: combined(together) }));
}
