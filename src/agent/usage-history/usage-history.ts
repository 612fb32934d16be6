/**
 * Records node, pod and volume usage, per minute for a day and per ten minutes for a month, and serves queries. Nothing leaves
 * the node without a query.
 */
import { join } from 'node:path';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import {
  combined,
  downsampled,
  type UsageHistory as History,
  type UsageKind,
  type UsagePoint,
} from '../../machinery/metrics/usage.ts';
import { entriesOf, type Measured } from './entries.ts';
import type { UsageEntry, UsageFrame, Wanted } from './frames.ts';
import { UsageLog } from './usage-log.ts';

export interface UsageHistoryOptions {
  nodeName: string;
  dir: string;
  measure: () => Promise<Measured>;
  clock: Clock;
  logger: Logger;
}

export interface UsageQuery {
  kind: UsageKind;
  /** Unset: all namespaces. */
  namespace?: string | undefined;
  name?: string | undefined;
  sinceMs: number;
  /** Maximum points per series. */
  points: number;
}

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;
const longStepMs = 10 * minuteMs;
/** Enough for 110 pods at about ten bytes per minute each. Beyond it the oldest hours or days are dropped early. */
const bytesMax = { day: 3 << 20, month: 6 << 20 };

export class UsageHistory {
  readonly #options: UsageHistoryOptions;
  readonly #day: UsageLog;
  readonly #month: UsageLog;
  readonly #task: RepeatingTask;
  #before: Measured | undefined;
  /** The ten minutes that go into the month's log next. */
  #longStep: number | undefined;

  constructor(options: UsageHistoryOptions) {
    const { dir, clock, logger } = options;
    this.#options = options;
    this.#day = new UsageLog({ dir: join(dir, 'day'), fileMs: hourMs, keptMs: dayMs, bytesMax: bytesMax.day, clock });
    this.#month = new UsageLog({
      dir: join(dir, 'month'),
      fileMs: dayMs,
      keptMs: 30 * dayMs,
      bytesMax: bytesMax.month,
      clock,
    });
    this.#task = new RepeatingTask({
      health: new LoopHealth('the usage history', logger),
      clock,
      intervalMs: () => msToNextMinute(clock.wallMs()),
      run: () => this.keep(),
      onError: (error) => logger.warn({ error }, 'failed to record a usage sample'),
    });
  }

  start(): void {
    this.#task.start();
  }

  async stop(): Promise<void> {
    await this.#task.stop();
  }

  /** Measures and writes one sample. The first call only measures, since usage is the difference between two. */
  async keep(): Promise<void> {
    const [before, measured] = [this.#before, await this.#options.measure()];
    this.#before = measured;
    if (!before) return;
    const { atMs } = measured;
    const step = Math.floor(atMs / longStepMs);
    const due = this.#longStep ?? (await this.#lastStep());
    if (due !== undefined && due !== step) await this.#keepLong(due);
    this.#longStep = step;
    await this.#day.append({ atMs, entries: entriesOf(measured, before) });
  }

  /** Where the previous agent stopped. */
  async #lastStep(): Promise<number | undefined> {
    const last = (await this.#day.read(0)).at(-1);
    return last && Math.floor(last.atMs / longStepMs);
  }

  /** Reads the minutes from the log, so that a restart between them loses nothing. */
  async #keepLong(step: number): Promise<void> {
    const [fromMs, toMs] = [step * longStepMs, (step + 1) * longStepMs];
    const frames = (await this.#day.read(fromMs)).filter(({ atMs }) => atMs < toMs);
    const last = frames.at(-1);
    if (!last) return;
    const entries: UsageEntry[] = histories(frames).map(({ points, ...subject }) => ({ subject, values: combined(points) }));
    await this.#month.append({ atMs: last.atMs, entries });
  }

  async query({ kind, namespace, name, sinceMs, points }: UsageQuery): Promise<History[]> {
    const { clock, nodeName } = this.#options;
    const nowMs = clock.wallMs();
    const wanted: Wanted = (subject) =>
      subject.kind === kind && (!namespace || subject.namespace === namespace) && (!name || subject.name === name);
    const fine = await this.#day.read(Math.max(sinceMs, nowMs - dayMs), wanted);
    const fineFromMs = fine[0]?.atMs ?? nowMs;
    const earlier = sinceMs < fineFromMs ? await this.#month.read(sinceMs, wanted) : [];
    const coarse = earlier.filter(({ atMs }) => atMs < fineFromMs);
    // Short-lived subjects get finer steps.
    const stepMs = (firstMs: number) => Math.max(1_000, Math.ceil((nowMs - Math.max(sinceMs, firstMs)) / points));
    return histories([...coarse, ...fine]).map(({ points: all, ...subject }) => ({
      ...subject,
      node: nodeName,
      points: downsampled(all, stepMs(all[0]?.atMs ?? 0)),
    }));
  }
}

/** A timer may be a little early. */
function msToNextMinute(nowMs: number): number {
  const leftMs = minuteMs - (nowMs % minuteMs);
  return leftMs < minuteMs / 10 ? leftMs + minuteMs : leftMs;
}

function histories(frames: readonly UsageFrame[]): Omit<History, 'node'>[] {
  const found = new Map<string, UsageEntry['subject'] & { points: UsagePoint[] }>();
  for (const { atMs, entries } of frames) {
    for (const entry of entries) {
      const { kind, namespace, name, uid } = entry.subject;
      const key = `${kind}/${namespace}/${name}/${uid}`;
      const known = found.get(key);
      const point = { atMs, values: entry.values };
      if (known) known.points.push(point);
      else found.set(key, { ...entry.subject, points: [point] });
    }
  }
  return [...found.values()];
}
