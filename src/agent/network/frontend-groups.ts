/**
 * Tells which frontends have changed, so that one pod does not cost a look at the 50,000 backends of all services. Frontends are compared by
 * identity. Those whose elements in the kernel depend on each other change together, as a group. Pure.
 */
import { canonical } from '../../lib/addresses.ts';
import type { ServiceFrontend } from './types.ts';

type Group = readonly ServiceFrontend[];

/** Every change goes through all frontends, and an address takes long to parse. */
const keys = new WeakMap<ServiceFrontend, string>();

/** The kernel refuses everything when two services want one address in different spellings. */
export function keyOf(frontend: ServiceFrontend): string {
  const { ip, protocol, port } = frontend;
  const known = keys.get(frontend);
  if (known !== undefined) return known;
  const key = ip ? `${canonical(ip)} . ${protocol} . ${port}` : `${protocol} . ${port}`;
  keys.set(frontend, key);
  return key;
}

export class FrontendGroups {
  #groups = new Map<string, Group>();

  /** The groups of the last call that are no longer as they were, and those that are new or take their places. */
  change(frontends: readonly ServiceFrontend[]): { gone: Group[]; come: Group[] } {
    const before = this.#groups;
    this.#groups = groupsOf(frontends);
    return { gone: lacking(before, this.#groups), come: lacking(this.#groups, before) };
  }
}

/** Frontends with one key overwrite each other, and all that remember clients share the numbers of their pods. */
function groupsOf(frontends: readonly ServiceFrontend[]): Map<string, Group> {
  const sticky = new Set(frontends.filter(({ stickySeconds }) => stickySeconds !== undefined).map(keyOf));
  return Map.groupBy(frontends, (frontend) => {
    const key = keyOf(frontend);
    return sticky.has(key) ? 'sticky' : key;
  });
}

function lacking(groups: ReadonlyMap<string, Group>, others: ReadonlyMap<string, Group>): Group[] {
  const isSame = (group: Group, other: Group = []) =>
    group.length === other.length && group.every((one, at) => one === other[at]);
  return [...groups].filter(([name, group]) => !isSame(group, others.get(name))).map(([, group]) => group);
}
