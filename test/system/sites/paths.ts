import type { MemberView } from '../../../src/rpc/messages/membership.ts';
import type { Sites } from '../../support/sites.ts';

/** Resolves when `requested` shows the paths of `from` as `wanted`: `direct`, `none`, or the relays, by node. */
export async function pathsAre(sites: Sites, requested: number, from: number, wanted: Record<string, string>): Promise<void> {
  await sites.eventually(`the paths of peer-${from}`, async () => {
    const { paths = [] } = (await sites.members(requested)).find(({ name }) => name === `peer-${from}`) as MemberView;
    const found = Object.fromEntries(paths.map(({ to, path, via }) => [to, via?.join() ?? path]));
    if (JSON.stringify(found) !== JSON.stringify(wanted)) throw new Error(JSON.stringify(found));
    return true;
  });
}

/** Resolves when three members vote, and all are alive and have the log. */
export async function isHealthy(sites: Sites, requested: number): Promise<void> {
  await sites.eventually('three living voters', async () => {
    const members = await sites.members(requested);
    const voters = members.filter(({ role, lag }) => (role === 'voter' || role === 'leader') && lag !== null && lag < 100);
    if (voters.length !== 3 || members.some(({ verdict }) => verdict !== 'alive')) throw new Error(JSON.stringify(members));
    return true;
  });
}
