/** Makes alerts of troubles that last, and ends them when these are over. Pure. */
import type { Alert, Trouble, Waiting } from '../../rpc/messages/alerts.ts';

/** What one look has found, by area; undefined: nobody could look there, so its alerts stay as they are. */
export type Look = Readonly<Record<string, readonly Trouble[] | undefined>>;

interface Now {
  wallMs: number;
  monotonicMs: number;
}

/** A trouble that comes back within this time is not over. */
const quietMs = 2 * 60_000;
/** Alerts that are over are shown this long. */
const shownMs = 24 * 3_600_000;
/** The most alerts of each area. Further troubles become alerts when others are over; of the alerts that are over the oldest go. */
const alertsMax = 100;
/** The most that are stored. A new leader does not know since when others wait. */
const waitingMax = 200;
/** A time in the state that is wrong by more is corrected: the clock was set meanwhile. */
const clockMsMax = 60_000;

export class Ledger {
  /** The time since which each of them waits, on the monotonic clock, which nobody sets. */
  readonly #since = new Map<string, number>();
  #waiting: readonly Waiting[];

  /** `waiting`: what the former leader has left in the state. */
  constructor(waiting: readonly Waiting[] = []) {
    this.#waiting = waiting;
  }

  /** What the next leader must know. It changes only when something begins or ends to wait. */
  get waiting(): readonly Waiting[] {
    return this.#waiting;
  }

  after(alerts: readonly Alert[], look: Look, now: Now): readonly Alert[] {
    const troubles = new Map(Object.values(look).flatMap((found = []) => found.map((trouble) => [trouble.id, trouble])));
    const isKnown = (id: string) => look[areaOf(id)] !== undefined;
    const stored = new Map(this.#waiting.map(({ id, sinceMs }) => [id, sinceMs]));
    /** Notes that it waits, and tells how long it has. */
    const waitedMs = (id: string) => {
      const sinceMs = this.#since.get(id) ?? now.monotonicMs - Math.max(0, now.wallMs - (stored.get(id) ?? now.wallMs));
      this.#since.set(id, sinceMs);
      return now.monotonicMs - sinceMs;
    };
    const waits = new Set<string>();
    const next = alerts.map((alert) => {
      const { id, endedMs } = alert;
      if (endedMs !== undefined || troubles.has(id) || !isKnown(id)) return alert;
      if (waitedMs(id) >= quietMs) return { ...alert, endedMs: now.wallMs };
      waits.add(id);
      return alert;
    });
    const open = new Set(next.filter(isOpen).map(({ id }) => id));
    const room = new Room();
    for (const id of open) room.take(id);
    for (const { afterMs, ...trouble } of troubles.values()) {
      const { id } = trouble;
      if (open.has(id)) continue;
      const lastedMs = waitedMs(id);
      if (lastedMs < afterMs || !room.take(id)) waits.add(id);
      else next.push({ ...trouble, sinceMs: now.wallMs - lastedMs, told: [], toldEnd: [] });
    }
    // Nobody could look for the others.
    for (const id of [...this.#since.keys(), ...stored.keys()]) if (!isKnown(id)) waits.add(id);
    for (const id of this.#since.keys()) if (!waits.has(id)) this.#since.delete(id);
    this.#waiting = [...waits]
      .sort()
      .slice(0, waitingMax)
      .map((id) => {
        const sinceMs = now.wallMs - waitedMs(id);
        const before = stored.get(id) ?? sinceMs;
        return { id, sinceMs: Math.abs(before - sinceMs) > clockMsMax ? sinceMs : before };
      });
    return withoutOld(next, now.wallMs);
  }
}

const isOpen = ({ endedMs }: Alert) => endedMs === undefined;

/** The part of a trouble's id before the first slash. */
const areaOf = (id: string) => id.slice(0, id.indexOf('/'));

/** Room for the alerts of each area. */
class Room {
  readonly #counts = new Map<string, number>();

  /** False when there is none left. */
  take(id: string): boolean {
    const count = (this.#counts.get(areaOf(id)) ?? 0) + 1;
    if (count > alertsMax) return false;
    this.#counts.set(areaOf(id), count);
    return true;
  }
}

/** The alerts without those that were over long ago, are there again, or are too many. */
function withoutOld(alerts: readonly Alert[], nowMs: number): Alert[] {
  const open = new Set(alerts.filter(isOpen).map(({ id }) => id));
  const room = new Room();
  const over = alerts
    .filter(({ id, endedMs }) => endedMs !== undefined && nowMs - endedMs < shownMs && !open.has(id))
    .sort((a, b) => b.endedMs! - a.endedMs!)
    .filter(({ id }) => room.take(id));
  const kept = new Set(over);
  return alerts.filter((alert) => isOpen(alert) || kept.has(alert));
}

/** What a receiver must still be told. Who never heard of an alert is not told that it is over. */
export function news(alerts: readonly Alert[], receiver: string): Alert[] {
  return alerts.filter(({ endedMs, told, toldEnd }) =>
    endedMs === undefined ? !told.includes(receiver) : told.includes(receiver) && !toldEnd.includes(receiver),
  );
}

/** The alerts when the receiver has got this news. */
export function withTold(alerts: readonly Alert[], receiver: string, sent: readonly Alert[]): Alert[] {
  return alerts.map((alert) => {
    const got = sent.find(({ id, sinceMs }) => id === alert.id && sinceMs === alert.sinceMs);
    if (!got) return alert;
    return got.endedMs === undefined
      ? { ...alert, told: [...alert.told, receiver] }
      : { ...alert, toldEnd: [...alert.toldEnd, receiver] };
  });
}
