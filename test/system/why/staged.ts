/** Mistakes that take several steps to make, or that would break the other cases. */

import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { quantityNano } from '../../../src/machinery/values/quantity.ts';
import type { CauseCode } from '../../../src/why/explanation.ts';
import { create, isReady, rolledOut, when } from '../../support/api-objects.ts';
import type { Lab } from '../../support/lab.ts';
import { remove } from './changes.ts';
import {
  claim,
  claimed,
  deployment,
  hostVolume,
  mountAt,
  namespace,
  object,
  pod,
  shell,
  storageClass,
  withSpec,
} from './objects.ts';

export interface Staged {
  /** Undefined if its state is no fault. */
  code: CauseCode | undefined;
  /** It is created after `before`, and must work in the end. */
  subject: KubeObject;
  before?(lab: Lab): Promise<unknown>;
  after?(lab: Lab): Promise<unknown>;
  /** `why` is asked about the node. */
  isOfNode?: true;
  undo?(lab: Lab): Promise<unknown>;
}

export const nodeName = 'peer-1';

const kubectl = (lab: Lab, ...words: string[]) => lab.ok([...words, '-n', namespace]);
const user = (name: string, claimName: string, script = 'exec sleep 9999', spec = {}) =>
  pod(name, { ...shell(script), ...mountAt('/f') }, { ...claimed(claimName), ...spec });

async function run(lab: Lab, first: KubeObject, ...others: KubeObject[]): Promise<void> {
  await create(lab, ...others, first);
  await when(lab, r.pods, first.metadata.name, (pod) => pod && isReady(pod), namespace);
}

/** A PVC is deleted, and created again to get its data back. */
export const retained: Staged = {
  code: 'volume-mismatch',
  subject: user('retained', 'kept', 'cat /f/data && exec sleep 9999'),
  async before(lab) {
    const kept = claim('kept', { storageClassName: 'retain' });
    const writer = user('writer', 'kept', 'echo kept >/f/data', { restartPolicy: 'Never' });
    await create(lab, storageClass('retain', { provisioner: 'kontiki.io/local', reclaimPolicy: 'Retain' }));
    await create(lab, kept, writer);
    await when(lab, r.pods, 'writer', (pod) => pod?.status?.phase === 'Succeeded', namespace);

    const { spec } = await lab.request((client) => client.get(r.persistentVolumeClaims, 'kept', { namespace }));
    await remove(lab, writer);
    await remove(lab, kept);
    await create(lab, withSpec(kept, { volumeName: spec?.volumeName }));
  },
};

const budget = object('v1', 'ResourceQuota', 'budget', { spec: { hard: { 'limits.cpu': '1' } } });
const underQuota = {
  code: 'pods-refused',
  before: (lab: Lab) => create(lab, budget),
  undo: (lab: Lab) => remove(lab, budget),
} as const;
const cordon = (lab: Lab) => kubectl(lab, 'cordon', nodeName);

export const staged: Staged[] = [
  { code: undefined, subject: withSpec(deployment('paused', {}), { paused: true }) },
  {
    code: 'config-changed',
    subject: deployment('old-replicas', { envFrom: [{ configMapRef: { name: 'revised' } }] }),
    before: (lab) => create(lab, object('v1', 'ConfigMap', 'revised', { data: { MODE: 'old' } })),
    async after(lab) {
      await rolledOut(lab, 'old-replicas', namespace);
      await kubectl(lab, 'patch', 'configmap', 'revised', '-p', '{"data":{"MODE":"new"}}');
    },
  },
  {
    code: 'unschedulable',
    subject: deployment('own-port', { ports: [{ containerPort: 8080, hostPort: 8099 }] }),
    async after(lab) {
      await rolledOut(lab, 'own-port', namespace);
      await kubectl(lab, 'set', 'env', 'deployment/own-port', 'VERSION=2');
    },
  },
  {
    code: 'unschedulable',
    subject: user('second-user', 'single'),
    before: (lab) => run(lab, user('first-user', 'single'), claim('single', { accessModes: ['ReadWriteOncePod'] })),
  },
  {
    code: 'volume-not-provisioned',
    subject: user('pinned', 'unscheduled', undefined, { nodeName }),
    before: (lab) => create(lab, claim('unscheduled')),
  },
  {
    code: 'volume-not-provisioned',
    subject: user('no-volume', 'static'),
    before: (lab) =>
      create(
        lab,
        storageClass('static', { provisioner: 'kubernetes.io/no-provisioner' }),
        claim('static', { storageClassName: 'static' }),
      ),
  },
  {
    code: 'volume-mismatch',
    subject: user('small-volume', 'large'),
    before: (lab) =>
      create(
        lab,
        hostVolume('small', { storageClassName: 'manual', storage: '1Mi', accessModes: 'ReadWriteOnce' }),
        claim('large', { storageClassName: 'manual' }),
      ),
  },
  {
    code: 'no-matching-node',
    subject: pod('intolerant', {}),
    before: (lab) => kubectl(lab, 'taint', 'node', nodeName, 'gpu=yes:NoSchedule'),
    undo: (lab) => kubectl(lab, 'taint', 'node', nodeName, 'gpu-'),
  },
  {
    code: 'insufficient-resources',
    subject: pod('crowded-out', { resources: { requests: { cpu: '500m' } } }),
    async before(lab) {
      const { status } = await lab.request((client) => client.get(r.nodes, nodeName));
      const cpu = `${quantityNano(status?.allocatable?.cpu ?? '0') / 1_000_000n - 400n}m`;
      await run(lab, pod('hog', { resources: { requests: { cpu } } }));
    },
  },
  { code: 'unschedulable', subject: pod('cordoned', {}), before: cordon },
  { code: undefined, subject: pod('cordoned-node', {}), before: cordon, isOfNode: true },
  { ...underQuota, subject: deployment('unlimited', {}) },
  { ...underQuota, subject: deployment('greedy', { resources: { requests: { cpu: '1m' }, limits: { cpu: '2' } } }) },
];
