/** The bounded structures in memory and in the state. No metric shows them, so the inspector reads their private fields. */
import { detectors } from '../../../src/cluster/problems/detector-list.ts';
import { keptTagPrefix } from '../../../src/records/tag-record.ts';
import * as seeds from './seeds.ts';

/** Its expressions are about the instance `it`. */
export interface Structure {
  name: string;
  className: string;
  /** Selects among the instances of the class. */
  where?: string;
  /** The share of its limit that it uses. Every instance that is not empty must be full. */
  level: string;
  /** Fills it. Without this, the workload does. */
  seed?: string | undefined;
  /** The level from which it counts as full, if it drops a large share at once. */
  fullAt?: number;
  isLeaderOnly?: boolean;
}

const bytesOf = (cache: string) => `${cache}.#bytes / ${cache}.#bytesMax`;
const call = (seed: (...args: never[]) => unknown, ...args: (string | number)[]) => `await (${seed})(${args})`;
const storedCount = (prefix: string) => `it.list('${prefix}').records.length`;
const storedJson = (key: string) => `JSON.parse(Buffer.from(it.get('${key}').value))`;

/** A cache that no class owns is recognized by its keys. */
function cacheWithKey(name: string, text: string): Structure {
  const where = `it.#entries.keys().some((key) => key.includes?.('${text}'))`;
  return { name, className: 'ByteCache', where, level: bytesOf('it') };
}

function boundedMap(name: string, entryOf?: seeds.EntryOf): Structure {
  const seed = entryOf && call(seeds.fillMap, 'it', 'it.sizeMax', String(entryOf));
  return { name, className: 'BoundedMap', where: `it.name === '${name}'`, level: 'it.size / it.sizeMax', seed };
}

/** A map that its owner limits. `path` is `Class.#field`. */
function ownedMap(name: string, path: string, size: number, entryOf?: seeds.EntryOf): Structure {
  const [className, field] = path.split('.') as [string, string];
  const seed = entryOf && call(seeds.fillMap, `it.${field}`, size, String(entryOf));
  return { name, className, level: `it.${field}.size / ${size}`, seed };
}

const everywhere: Structure[] = [
  // Fails for a cache that is in use, and that nothing here fills.
  { name: 'every BoundedMap', className: 'BoundedMap', level: 'it.size / it.sizeMax' },
  boundedMap('source lines', (_, line) => [`/opt/kontiki/daemon.program.js:${line}:1`, `src/api/http/server.ts:${line}`]),
];
const everyByteCache: Structure = { name: 'every ByteCache', className: 'ByteCache', level: bytesOf('it'), fullAt: 0.65 };

const daemonAndAgent: Structure[] = [
  boundedMap('similar Events'),
  boundedMap('Event rate limits'),
  boundedMap('written Events'),
  boundedMap('quantities', (_, number) => [`0${number}m`, { digits: BigInt(number), exponent: -3, form: 'decimal' }]),
  boundedMap('amounts in thousandths', (_, number) => [`${number}m`, number]),
  boundedMap('amounts in bytes', (_, number) => [`${number}Mi`, number * 2 ** 20]),
];

const alertAreas = [...new Set(detectors.flatMap((detector) => ('area' in detector ? detector.area : [])))];

const state: Structure[] = [
  { name: 'restore records', className: 'ConsensusStore', level: `${storedCount('/kontiki/restorations/')} / 100` },
  { name: 'signing keys', className: 'EncryptedStore', level: `${storedJson('/kontiki/service-account-keys')}.keys.length / 4` },
  {
    name: 'tag digests',
    className: 'ConsensusStore',
    level: `${storedCount(keptTagPrefix)} / 5000`,
    seed: call(seeds.storeTagDigests, 'it', `'${keptTagPrefix}'`, 5_000),
  },
  {
    name: 'resolved alerts',
    className: 'ConsensusStore',
    level: `${storedJson('/kontiki/alerts')}.alerts.filter((alert) => alert.endedMs).length / ${100 * alertAreas.length}`,
    seed: call(seeds.storeResolvedAlerts, 'it', JSON.stringify(alertAreas), 100),
  },
  {
    name: 'recorded decisions',
    className: 'DecisionJournal',
    level: 'it.#pages().length / 64',
    seed: call(seeds.recordDecisions, 'it', 'it.#pages.bind(it)', 64),
  },
];

const leader: Structure[] = [
  ownedMap('absent owners', 'Owners.#absent', 1_000),
  { name: 'sibling pods', className: 'SiblingPods', level: bytesOf('it.#last') },
  cacheWithKey('device selectors', 'device.driver'),
  boundedMap('selector results'),
  boundedMap('tag lookups', (id) => [`registry.test/shop/web:${id.slice(0, 12)} registry.test/shop/web@sha256:${id}`, 0.5]),
  boundedMap('resolved tags', (id) => [`registry.test/shop/web:${id.slice(0, 12)}`, `registry.test/shop/web@sha256:${id}`]),
  ownedMap('lease grants', 'FencingLease.#grantedMs', 2_048, (id) => [id, 0.5]),
];

const api: Structure[] = [
  { name: 'metric series', className: 'AllSeries', level: 'it.#series.size / 5000' },
  { name: 'verified tokens', className: 'ServiceAccountTokens', level: bytesOf('it.#checked') },
  { name: 'encoded watch events', className: 'EncodedEvents', level: bytesOf('it.#recent'), fullAt: 0.9 },
  { name: 'OpenAPI documents', className: 'DocumentCache', level: 'it.#bytes / 2 ** 23', fullAt: 0.75 },
  cacheWithKey('CEL programs', 'request.name'),
  cacheWithKey('regular expressions', '^aging-'),
  cacheWithKey('managed fields', '"containers"'),
  boundedMap('Accept headers'),
  boundedMap('valid schemas'),
  boundedMap('stored audit entries', (id) => [id.repeat(3), 0.5]),
  boundedMap('expiry warnings', (id) => [id, 0.5]),
  boundedMap('CA IDs', (id) => [id.repeat(10), id]),
  // It is emptied above 10,000, and the real nodes may still be missing.
  ownedMap('last pod changes of nodes', 'PodsByNode.#changedAt', 9_990, (_, number) => [`worker-${number}`, number]),
  {
    ...ownedMap('certificates for workers', 'Listeners.#forClients', 256),
    where: 'Boolean(it.#certificateFor)',
    seed: call(seeds.issueCertificates, 'it.#serverNamed.bind(it)', 256),
  },
];

const store: Structure[] = [
  {
    name: 'watch cache',
    className: 'WatchWindow',
    level: 'Math.max(it.revisions / it.#revisionsMax, it.bytes / it.#bytesMax())',
  },
  { name: 'request window', className: 'RequestWindow', level: 'it.size / it.#capacity' },
  { name: 'decrypted values', className: 'EncryptedStore', level: bytesOf('it.#cache'), fullAt: 0.65 },
  { name: 'cold values', className: 'ColdRecords', level: bytesOf('it.#cache'), fullAt: 0.65 },
  { name: 'state hashes', className: 'Store', where: `'revision' in it`, level: 'it.#hashes.length / 8' },
  boundedMap('open slabs', (id) => [`/registry/${id}/things`, { memory: Buffer.alloc(16_384, id), used: 1_000 }]),
  ownedMap('former encryption keys', 'KeyRing.#seen', 64, (id) => [id, { id, secret: Buffer.from(id, 'hex') }]),
];

const peer: Structure[] = [
  // At a limit, it is compacted to at most half.
  {
    name: 'Raft log',
    className: 'LogView',
    where: 'it.baseIndex > 0',
    level: 'Math.max((it.lastIndex - it.baseIndex) / 10000, it.bytes / 2 ** 24)',
    fullAt: 0.45,
  },
];

const daemon: Structure[] = [
  ...everywhere,
  everyByteCache,
  ...daemonAndAgent,
  ...api,
  ...store,
  ...peer,
  boundedMap('last decisions', (id) => [`pods/shop/${id.slice(0, 20)}`, { text: id.repeat(4), atMs: Date.now(), times: 0 }]),
  {
    ...ownedMap('Event recorders of backups and GitOps', 'EventRecorder.#written', 4_096),
    where: `process.getBuiltinModule('worker_threads').isMainThread`,
    seed: call(seeds.recordEvents, 'it', 4_096),
  },
  ...[...leader, ...state].map((structure) => ({ ...structure, isLeaderOnly: true })),
];

const agent: Structure[] = [
  ...everywhere,
  ...daemonAndAgent,
  ownedMap('finished pods', 'PodManager.#finished', 1_000),
  ownedMap('token reviews', 'Reviews.#kept', 1_000, (id) => {
    const user = { username: 'system:serviceaccount:monitoring:prometheus', uid: id, groups: ['system:serviceaccounts'] };
    return [JSON.stringify(['token', id]), { answer: Promise.resolve(user), endMs: 0.5 }];
  }),
  ownedMap('encrypted paths', 'PathHistory.#encrypted', 5_000, (_, number) => [
    `worker-${number}`,
    `198.18.${number % 256}.0/24`,
  ]),
  { ...ownedMap('seccomp filters', 'CompiledFilters.#known', 16), seed: call(seeds.fillFilters, 'it.#known', 16) },
  boundedMap('registry connection pools', seeds.connectionPool),
  boundedMap('completed downloads', (id) => [id, `sha256:${id}`]),
  // It keeps a sixteenth free, and drops a sixteenth at once.
  {
    name: 'usage history',
    className: 'UsageLog',
    level: '(await it.#files()).reduce((sum, file) => sum + file.bytes, 0) / it.#options.bytesMax',
    fullAt: 0.87,
  },
];

const dns: Structure[] = [
  ...everywhere,
  everyByteCache,
  { name: 'cluster names', className: 'ZoneAnswerCache', level: bytesOf('it.#answers') },
  { name: 'forwarded names', className: 'AnswerCache', level: bytesOf('it.#entries') },
  boundedMap('silent upstreams', (id) => [id.slice(0, 15), { isDown: true }]),
];

export const structures = { daemon, agent, dns };

export type Program = keyof typeof structures;

export const structuresOf = (program: Program, isLeader: boolean): Structure[] =>
  structures[program].filter(({ isLeaderOnly }) => isLeader || !isLeaderOnly);

export interface Level {
  name: string;
  /** The share of its limit that a structure uses. */
  share: number;
  fullAt?: number | undefined;
}

/** Also false well above the limit. */
export const isAtLimit = ({ share, fullAt = 0.98 }: Level): boolean => share >= fullAt && share <= 1.01;
