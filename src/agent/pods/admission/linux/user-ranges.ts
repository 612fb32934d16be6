/**
 * Assigns user ids to pods with their own ids: 65,536 for each pod, without overlap between pods or with ids that the machine assigns
 * elsewhere. A pod keeps its range in its record until everything of it is gone.
 */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { ignoring } from '../../../../lib/errors.ts';
import { AgentError } from '../../../errors.ts';
import { idsPerNamespace } from '../../../host/user-namespaces.ts';

export type IdRange = readonly [firstId: number, count: number];

/** Many programs treat larger ids as negative. */
const idMax = 2 ** 31;
/** The first range belongs to the machine's own users. */
const slots = idMax / idsPerNamespace - 1;

export class UserRanges {
  readonly #held = new Map<string, number>();
  readonly #foreign: () => Promise<readonly IdRange[]>;
  readonly #firstSlot: number;

  /**
   * `foreign` returns ids in use by others, and is called each time. `place` determines where the search begins, by the data folder:
   * several agents on one machine do not see each other's new pods, so they begin at different places.
   */
  constructor({ foreign = othersIds, place }: { foreign?: () => Promise<readonly IdRange[]>; place?: string } = {}) {
    this.#foreign = foreign;
    this.#firstSlot = place === undefined ? 0 : createHash('sha256').update(place).digest().readUInt32BE() % slots;
  }

  /** The first id of the pod's range, constant until `release`. AgentError 'Sandbox' when none is left. */
  async take(podUid: string): Promise<number> {
    const foreign = await this.#foreign();
    const known = this.#held.get(podUid);
    if (known !== undefined) return known;
    const taken = new Set(this.#held.values());
    for (let slot = 0; slot < slots; slot++) {
      const first = (1 + ((this.#firstSlot + slot) % slots)) * idsPerNamespace;
      if (taken.has(first) || foreign.some((range) => meets(range, first))) continue;
      this.#held.set(podUid, first);
      return first;
    }
    throw new AgentError('Sandbox', 'could not find an empty slot to allocate a user namespace');
  }

  /** Takes over a pod that already runs here: it keeps its range. */
  adopt(podUid: string, firstId: number): void {
    this.#held.set(podUid, firstId);
  }

  release(podUid: string): void {
    this.#held.delete(podUid);
  }
}

function meets([otherFirst, count]: IdRange, first: number): boolean {
  return otherFirst < first + idsPerNamespace && first < otherFirst + count;
}

/** The subordinate ids of the machine's users, and the ids of running pods of any agent. */
async function othersIds(): Promise<IdRange[]> {
  const texts = await Promise.all(['/etc/subuid', '/etc/subgid'].map(readOptionalText));
  return [...texts.flatMap(parseSubordinateIds), ...mountedIds(await readFile('/proc/self/mountinfo', 'utf8'))];
}

/** A pod with its own ids has a /dev/shm that belongs to its root, which shows its range. From /proc/PID/mountinfo. Pure. */
export function mountedIds(mountinfo: string): IdRange[] {
  const owners = [...mountinfo.matchAll(/ - tmpfs shm .*\buid=(\d+)/g)].map(([, uid]) => Number(uid));
  return owners.map((first): IdRange => [first, idsPerNamespace]);
}

/** Lines with NAME:FIRST:COUNT (subuid(5)); others are ignored. Pure. */
export function parseSubordinateIds(text: string): IdRange[] {
  return text.split('\n').flatMap((line): IdRange[] => {
    const [, first, count] = /^[^:#]+:(\d+):(\d+)\s*$/.exec(line) ?? [];
    return first === undefined ? [] : [[Number(first), Number(count)]];
  });
}

async function readOptionalText(file: string): Promise<string> {
  return (await readFile(file, 'utf8').catch(ignoring('ENOENT'))) ?? '';
}
