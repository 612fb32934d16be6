import type { ClusterView, RebootNode } from '../../../../src/cluster/reboot/obstacles.ts';
import type { PersistentVolume } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Node } from '../../../../src/machinery/kinds/types.ts';
import { localDriver, localSize } from '../../../../src/machinery/volumes/local.ts';
import { replicaRecordAnnotation } from '../../../../src/machinery/volumes/replica-record.ts';

export const member = (name: string, fields: Partial<RebootNode> = {}): RebootNode => ({
  ...{ id: name, name, leads: name === 'a', inControlPlane: true, isReady: true, isWitness: false },
  ...{ role: name === 'a' ? 'leader' : 'voter', wanted: 'auto', version: '2.0.0', host: { bootId: 'old' } },
  ...fields,
});

export function volume(current: string[], behind: string[] = []): PersistentVolume {
  const record = { wanted: 2, step: 1, term: 1, line: 1, current, behind: Object.fromEntries(behind.map((name) => [name, {}])) };
  const metadata = { name: 'pv', annotations: { [localSize]: '1', [replicaRecordAnnotation]: JSON.stringify(record) } };
  return { metadata, spec: { csi: { driver: localDriver } } } as never;
}

export function viewOf(members: RebootNode[], ...volumes: PersistentVolume[]): ClusterView {
  const nodes = members.map(({ name, isReady }) => ({
    metadata: { name },
    status: { conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }] },
  }));
  return { members, nodes: nodes as Node[], volumes };
}

/** Three voters; `a` leads. */
export const three = (changes: Record<string, Partial<RebootNode>> = {}) =>
  ['a', 'b', 'c'].map((name) => member(name, changes[name]));
