import { setTimeout as wait } from 'node:timers/promises';
import { peerRows } from '../../src/cli/dev/dev-commands.ts';
import { assert } from '../../src/lib/assert.ts';
import { LabNetwork } from '../../src/local-cluster/network.ts';
import { startPeer, statusWhenReady } from '../../src/local-cluster/peers.ts';
import { peerApiPort, pidOf, readLab } from '../../src/local-cluster/state/state.ts';
import { credentialsOf } from '../credentials.ts';
import type { ControlPlane } from './types.ts';

/** A running local cluster, seen from its own network. Its daemons also run the controllers and the scheduler. */
export function kontikiIn(dir: string, launcher: string): ControlPlane {
  const lab = readLab(dir);
  const network = new LabNetwork(lab.id);
  const pids = () => lab.peers.map((peer) => pidOf(peer)!);
  return {
    urls: lab.peers.map(({ number }) => `https://${network.peer(number).address}:${peerApiPort}`),
    credentials: credentialsOf(dir),
    pids,
    async leader() {
      for (; ; await wait(100)) {
        const node = (await peerRows(lab)).findIndex(({ role }) => role === 'leader');
        if (node >= 0) return node;
      }
    },
    async committed() {
      const { consensus } = await statusWhenReady(lab.peers[0]!);
      assert('committed' in consensus, 'the first node is a worker');
      return consensus.committed;
    },
    kill: (node) => void process.kill(pids()[node]!, 'SIGKILL'),
    async restart(node) {
      startPeer(lab, lab.peers[node]!, {}, [launcher]);
      await statusWhenReady(lab.peers[node]!);
    },
    close: () => undefined,
  };
}
