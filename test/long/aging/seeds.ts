/**
 * Fills structures that only years of use, other nodes or outside services would fill. The inspector runs each function in the
 * measured thread, so none may refer to anything outside itself.
 */
import type { DecisionJournal } from '../../../src/cluster/state/decision-journal.ts';
import type { EventRecorder } from '../../../src/machinery/client/events.ts';
import type { ClusterStore } from '../../../src/store/index.ts';

/** `id` has 64 random hex digits. */
export type EntryOf = (id: string, number: number) => [key: string, value: unknown];

export function fillMap(map: Map<string, unknown>, size: number, entryOf: EntryOf): void {
  const { randomBytes } = process.getBuiltinModule('crypto');
  for (let number = 1; map.size < size; number++) map.set(...entryOf(randomBytes(32).toString('hex'), number));
}

/** As after the renewal of a registry's certificate. */
export const connectionPool: EntryOf = (id, number) => {
  const { createSecureContext, getCACertificates, rootCertificates } = process.getBuiltinModule('tls');
  const ca = rootCertificates[number]!;
  // A pool's memory is that of its CAs.
  return [JSON.stringify({ ca, id }), createSecureContext({ ca: [...getCACertificates(), ca] })];
};

/** Variants of the filter that the node has compiled. */
export function fillFilters(known: Map<string, string>, size: number): void {
  const [rules, compiled] = [...known][0]!;
  while (known.size < size) known.set(`${rules}${known.size}`, structuredClone(compiled));
}

/** Writes real Events. */
export async function recordEvents(recorder: EventRecorder, count: number): Promise<void> {
  for (let number = 1; number <= count; number++) {
    const uid = crypto.randomUUID();
    const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { namespace: 'default', name: `app-${number}`, uid } };
    recorder.record(object, 'Warning', 'SyncFailed', `failed to apply revision ${uid}: the webhook did not respond`);
    if (number % 500 === 0) await recorder.flush();
  }
  await recorder.flush();
}

export async function issueCertificates(serverNamed: (names: string[]) => Promise<unknown>, count: number): Promise<void> {
  for (let number = 0; number < count; number++) await serverNamed([`worker-${number}`, 'localhost', '127.0.0.1']);
}

/** Each batch fills a page. */
export async function recordDecisions(journal: DecisionJournal, pages: () => unknown[], count: number): Promise<void> {
  const name = () => `web-${crypto.randomUUID()}`;
  const line = () =>
    `pods/default/${name()}\t${JSON.stringify({ atMs: Date.now(), decision: { type: 'placed', machine: name() } })}`;

  while (pages().length < count) {
    journal.add(Array.from({ length: 400 }, line));
    await journal.read();
  }
}

export async function storeTagDigests(store: ClusterStore, prefix: string, count: number): Promise<void> {
  const { randomBytes } = process.getBuiltinModule('crypto');
  const put = () => {
    const id = randomBytes(32).toString('hex');
    const value = Buffer.from(JSON.stringify({ digest: `registry.test/shop/web@sha256:${id}` }));
    return { type: 'put' as const, key: `${prefix}registry.test/shop/web:${id.slice(0, 12)}`, value };
  };
  for (let left = count; left > 0; left -= 100)
    await store.write({ conditions: [], operations: Array.from({ length: 100 }, put) });
}

export async function storeResolvedAlerts(store: ClusterStore, areas: string[], length: number): Promise<void> {
  const key = '/kontiki/alerts';
  const resolved = (area: string, number: number) => ({
    id: `${area}/shop/web-${number}`,
    name: 'WorkloadUnavailable',
    about: `deployment shop/web-${number}`,
    cause: `deployment shop/web-${number} has no ready pod: its container exits with code 1`,
    cure: `run: kontiki why deployment web-${number} -n shop`,
    sinceMs: Date.now() - 7_200_000,
    endedMs: Date.now() - 3_600_000,
    told: [],
    toldEnd: [],
  });

  const alerts = areas.flatMap((area) => Array.from({ length }, (_, number) => resolved(area, number)));
  const value = Buffer.from(JSON.stringify({ alerts, receivers: [], by: '' }));
  const stored = () => JSON.parse(Buffer.from(store.get(key)!.value).toString());

  // An evaluation that began before the write overwrites it. Each evaluation sets `by`.
  do {
    await store.write({ conditions: [], operations: [{ type: 'put', key, value }] });
    while (stored().by === '') await new Promise((resolve) => setTimeout(resolve, 200));
  } while (stored().alerts.length < alerts.length);
}
