/** The kinds of history files, and their names: `FORMAT-FROM-TO-FROM_MS-TO_MS`. Pure. */

const kinds = {
  /** A checkpoint with all values. Only read: releases before 1.1.0 wrote it. */
  state: 'state',
  /** A checkpoint without values: the keys at one revision, each with the revision that wrote its value. */
  index: 'state',
  /** Every write of consecutive revisions. */
  changes: 'changes',
  /** Changes without their intermediate status updates. */
  thinned: 'changes',
  /** Values whose changes are not in the history. `toMs` is a serial number. */
  values: 'values',
  /** Empty. History was deleted early at `toMs`, when its limit was `to` bytes; 0 while a full disk allows none. */
  truncated: 'marker',
} as const;

export type FileFormat = keyof typeof kinds;

export interface Span {
  /** First and last revision; the same for a checkpoint. */
  from: number;
  to: number;
  fromMs: number;
  toMs: number;
}

export interface HistoryFile extends Span {
  name: string;
  bytes: number;
  format: FileFormat;
  kind: (typeof kinds)[FileFormat];
}

/** Undefined when the name is not that of a history file. */
export function parseName(name: string, bytes: number): HistoryFile | undefined {
  const [, word = '', ...numbers] = /^([a-z]+)-(\d{1,15})-(\d{1,15})-(\d{1,15})-(\d{1,15})$/.exec(name) ?? [];
  if (!Object.hasOwn(kinds, word)) return undefined;

  const format = word as FileFormat;
  const [from = 0, to = 0, fromMs = 0, toMs = 0] = numbers.map(Number);
  return { name, bytes, format, kind: kinds[format], from, to, fromMs, toMs };
}

export const nameOf = (format: FileFormat, { from, to, fromMs, toMs }: Span): string =>
  [format, ...[from, to, fromMs, toMs].map(Math.floor)].join('-');

export const isCheckpoint = ({ kind }: HistoryFile): boolean => kind === 'state';
export const totalBytes = (files: readonly HistoryFile[]): number => files.reduce((sum, { bytes }) => sum + bytes, 0);

/** Returns a test of whether the files together span all revisions of a range. */
export function coverage(files: readonly Span[]): (from: number, to?: number) => boolean {
  const ranges: { from: number; to: number }[] = [];
  for (const { from, to } of files.toSorted((a, b) => a.from - b.from)) {
    const last = ranges.at(-1);
    if (last && from <= last.to + 1) last.to = Math.max(last.to, to);
    else ranges.push({ from, to });
  }
  return (from, to = from) => to < from || ranges.some((range) => range.from <= from && range.to >= to);
}
