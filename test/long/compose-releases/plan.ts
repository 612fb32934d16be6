/** Which releases a seed makes. Pure. */
import type { Random } from '../../../src/lib/random.ts';

/** For each part of the project, the release that has last changed it. Every response names all three. */
export interface Version {
  code: number;
  setting: number;
  proxy: number;
}
export type Part = keyof Version;
export const parts: Part[] = ['code', 'setting', 'proxy'];

interface FaultTraits {
  /** The parts whose new version never becomes healthy. The others may serve until the rollback. */
  unhealthy: Part[];
  /** For a fault that only `--timeout` ends soon. */
  timeoutSeconds?: number;
  /** From the project's own log or files. `up` must print it. */
  evidence?: string;
}

const ofApp: Part[] = ['code', 'setting'];
const traits = {
  'failing-build': { unhealthy: parts, evidence: 'missing-file' },
  'missing-image': { unhealthy: ['proxy'], evidence: 'missing-image' },
  'failing-migration': { unhealthy: parts, evidence: 'missing_table' },
  'slow-migration': { unhealthy: parts, timeoutSeconds: 10 },
  'slow-conversion': { unhealthy: [], timeoutSeconds: 30 },
  'unhealthy-app': { unhealthy: ofApp, timeoutSeconds: 30, evidence: 'the cache is cold' },
  'wrong-setting': { unhealthy: ofApp, timeoutSeconds: 30, evidence: 'missing_database' },
  'unschedulable-app': { unhealthy: ofApp, timeoutSeconds: 20 },
  'crashing-worker': { unhealthy: [], evidence: 'the queue is corrupt' },
  'invalid-proxy-config': { unhealthy: ['proxy'], evidence: 'missing_directive' },
  'crashing-proxy': { unhealthy: ['proxy'], evidence: 'the proxy has crashed' },
} satisfies Record<string, FaultTraits>;

export type Fault = keyof typeof traits;
export const faults: Record<Fault, FaultTraits> = traits;

export interface Release {
  /** The first deployment is 0. */
  number: number;
  changes: Part[];
  fault?: Fault;
  /** Sent this long after `up` has updated the application. The new containers must stay up for longer. */
  interruption?: { signal: 'SIGINT' | 'SIGKILL'; afterMs: number };
}

/** Releases that start at once. */
export type Round = Release[];
type Draft = Omit<Release, 'number'>[];

export const releasesMin = 9;

export const isGood = ({ fault, interruption }: Release): boolean => !fault && !interruption;

export function versionAfter(before: Version, { number, changes }: Release): Version {
  return { ...before, ...Object.fromEntries(changes.map((part) => [part, number])) };
}

/** A third are broken. The last one is good, so that it supersedes the builds of all others. */
export function planRounds(random: Random, count: number): Round[] {
  const others = (Object.keys(faults) as Fault[]).filter((fault) => fault !== 'slow-conversion');
  const kinds: Fault[] = ['slow-conversion', ...shuffled(random, others)];
  const drafts: Draft[] = [];
  for (let index = 0; index < Math.round(count / 3); index++)
    drafts.push([{ changes: parts, fault: kinds[index % kinds.length]! }]);

  for (let index = 0; index < Math.ceil(count / 30); index++) {
    for (const signal of ['SIGINT', 'SIGKILL'] as const)
      drafts.push([{ changes: parts, interruption: { signal, afterMs: random.int(4_000) } }]);
  }
  for (let index = 0; index < Math.ceil(count / 15); index++) drafts.push([{ changes: ['code'] }, { changes: ofApp }]);

  const changeSets: Part[][] = [['code'], ['code'], ['setting'], ['proxy'], parts];
  while (drafts.flat().length < count - 1) drafts.push([{ changes: changeSets[random.int(changeSets.length)]! }]);

  let number = 0;
  const last: Draft = [{ changes: parts }];
  return [...shuffled(random, drafts), last].map((draft) => draft.map((release) => ({ ...release, number: ++number })));
}

function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const left = [...items];
  return items.map(() => left.splice(random.int(left.length), 1)[0]!);
}
