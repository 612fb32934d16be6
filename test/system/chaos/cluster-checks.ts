/** Cluster invariants: one leader per term, one state, and no peer dead that was not killed. */
import { statusOf } from '../../../src/local-cluster/peers.ts';
import { isAlive } from '../../../src/local-cluster/state/state.ts';
import type { Lab } from '../../support/lab.ts';
import { readLog } from '../../support/log-lines.ts';

/** Codes of the log lines for what must never happen. */
const forbidden = ['StateSplit', 'StateDiverged', 'ConsensusStopped'];

/** Returns who claimed leadership in each term, and forbidden log lines. `full`: peers whose disk was filled, which may stop. */
export function checkLogs(lab: Lab, full: ReadonlySet<number>): { problems: string[]; terms: number } {
  const problems: string[] = [];
  const leaders = new Map<number, string>();
  for (const { number, name, logFile } of lab.state.peers) {
    for (const { term, code = '', msg } of readLog(logFile)) {
      if (code === 'LeaderElected' && typeof term === 'number') {
        const other = leaders.get(term);
        if (other !== undefined && other !== name) problems.push(`${other} and ${name} both led term ${term}`);
        leaders.set(term, name);
      }
      if (forbidden.includes(code) && !full.has(number)) problems.push(`${name} logged: ${msg}`);
    }
  }
  return { problems, terms: leaders.size };
}

export function unexpectedlyDead(lab: Lab): string[] {
  return lab.state.peers.filter((peer) => !isAlive(peer)).map(({ name }) => `${name} has died by itself`);
}

interface PeerState {
  name: string;
  index: number;
  hash: string;
}

/** Waits until all peers have applied the same entries and returns the differences. Throws on timeout. */
export async function statesDiffer(lab: Lab, timeoutMs: number): Promise<string[]> {
  const byIndex = new Map<number, PeerState>();
  return lab.eventually(
    'the same state on all peers',
    async () => {
      const all = await Promise.all(
        lab.state.peers.map(async (peer) => {
          const status = (await statusOf(peer, 10_000)) as { stateHash?: { index: number; hash: string } } | undefined;
          return { name: peer.name, index: status?.stateHash?.index ?? -1, hash: status?.stateHash?.hash ?? '' };
        }),
      );
      const problems = all.flatMap((state) => {
        const other = byIndex.get(state.index);
        byIndex.set(state.index, state);
        return other && state.hash && other.hash && other.hash !== state.hash
          ? [`${other.name} and ${state.name} have different states after entry ${state.index}`]
          : [];
      });
      const same = all.every(({ index, hash }) => hash !== '' && index === all[0]!.index);
      return problems.length > 0 || same ? problems : undefined;
    },
    timeoutMs,
  );
}
