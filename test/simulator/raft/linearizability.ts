/**
 * Whether a history of clients could have come from one register at one place: each operation takes effect at one moment between
 * its call and its response. After Wing and Gong, with remembered configurations as in Lowe's version. Clients do one thing at a
 * time, so what has taken effect is a place in each client's list, and few orders are left to try.
 */

/** What a register holds; the empty text: nothing. */
export type Value = string;

export interface RegisterOperation {
  client: number;
  /** Moments of one clock; all differ. No response came at Infinity: it takes effect at any time after its call, or never. */
  calledAt: number;
  answeredAt: number;
  /** The value after it took effect on `value`; undefined: it cannot have given its response then. */
  effect: (value: Value) => Value | undefined;
  text: string;
  /** It never changes a value, whatever that is: a read, or what was refused. */
  idle?: boolean;
}

/** What has taken effect so far: as many operations of each client, and together, and the value that they left. */
interface Configuration {
  positions: number[];
  done: number;
  value: Value;
}

/** More configurations than this are not tried; such a history counts as not decided. */
const configurationsMax = 500_000;

/** Undefined: the history is linearizable; else why not. */
export function contradiction(operations: readonly RegisterOperation[]): string | undefined {
  const clients = new Map<number, RegisterOperation[]>();
  for (const operation of [...operations].sort((a, b) => a.calledAt - b.calledAt)) {
    const list = clients.get(operation.client);
    if (list) list.push(operation);
    else clients.set(operation.client, [operation]);
  }
  const lists = [...clients.values()];
  const tried = new Set<string>();
  const open: Configuration[] = [{ positions: lists.map(() => 0), done: 0, value: '' }];
  let furthest = open[0]!;
  while (open.length > 0) {
    const configuration = open.pop()!;
    const { positions, done, value } = configuration;
    let firstResponse = Number.POSITIVE_INFINITY;
    for (let client = 0; client < lists.length; client++) {
      firstResponse = Math.min(firstResponse, lists[client]![positions[client]!]?.answeredAt ?? Number.POSITIVE_INFINITY);
    }
    if (firstResponse === Number.POSITIVE_INFINITY) return undefined;
    if (done > furthest.done) furthest = configuration;
    const able: { client: number; after: Value; idle: boolean | undefined }[] = [];
    for (let client = 0; client < lists.length; client++) {
      const next = lists[client]![positions[client]!];
      const after = next && next.calledAt <= firstResponse ? next.effect(value) : undefined;
      if (after !== undefined) able.push({ client, after, idle: next?.idle });
    }
    // What never changes anything may as well come first: every order that has it later is also one with it here.
    const idle = able.find((one) => one.idle);
    for (const { client, after } of idle ? [idle] : able) {
      const then = positions.with(client, positions[client]! + 1);
      const key = `${then} ${after}`;
      if (tried.has(key)) continue;
      tried.add(key);
      open.push({ positions: then, done: done + 1, value: after });
    }
    if (tried.size > configurationsMax) return `not decided after ${configurationsMax} configurations`;
  }
  const waiting = lists.flatMap((list, client) => list[furthest.positions[client]!]?.text ?? []);
  return `no order explains the answers; stuck at: ${waiting.join('; ')} after "${furthest.value}"`;
}
