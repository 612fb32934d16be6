/** The node with the last in-sync replica cannot be drained, removed or reset by accident, and replicas go where they are needed. */
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { peerOf } from '../../../src/local-cluster/state/state.ts';
import { persistentVolumes, pods } from '../../../src/machinery/resources/resources.ts';
import { localVolumeOf } from '../../../src/machinery/volumes/local.ts';
import { replicaNodesOf, replicaRecordOf } from '../../../src/machinery/volumes/replica-record.ts';
import { isSnapshot } from '../../../src/machinery/volumes/snapshots.ts';
import { execute, Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';

const lab = new Lab();
const program = join(process.cwd(), 'kontiki');
const lastReplica = 'peer-2 has the last in-sync replica of default/data-db-0';

/** The first pod writes a file, which every later one must find. All keep writing, so that a blocked replica falls out of sync. */
const database = {
  apiVersion: 'apps/v1',
  kind: 'StatefulSet',
  metadata: { name: 'db' },
  spec: {
    selector: { matchLabels: { app: 'db' } },
    template: {
      metadata: { labels: { app: 'db' } },
      spec: {
        terminationGracePeriodSeconds: 0,
        containers: [
          {
            name: 'db',
            image: 'busybox:test',
            env: [{ name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }],
            command: [
              'sh',
              '-c',
              'echo $NODE >> /data/starts; while sleep 0.5; do date > /data/now; sync /data/now /data/starts; done',
            ],
            volumeMounts: [{ name: 'data', mountPath: '/data' }],
          },
        ],
      },
    },
    volumeClaimTemplates: [
      {
        metadata: { name: 'data' },
        spec: { storageClassName: 'mirrored', accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '80Mi' } } },
      },
    ],
  },
};

/** Waits until exactly these nodes are in sync, and `behind` more have a replica. */
const inSync = (nodes: string[], behind = 0) =>
  lab.eventually(`replicas on ${nodes}`, async () => {
    const [volume] = (await lab.request((client) => client.list(persistentVolumes), 1)).items;
    const copies = volume && replicaRecordOf(volume);
    assert.equal([copies?.current.toSorted(), copies && replicaNodesOf(copies).length], [nodes, nodes.length + behind]);
    return true;
  });

const startedOn = (nodes: RegExp) => lab.prints(nodes, ['exec', 'db-0', '--', 'cat', '/data/starts']);

/** Runs kontiki on a node, with that node's configuration. */
const kontikiOn = (peer: string, ...args: string[]) =>
  execute(program, ['dev', 'shell', '--dir', lab.dir, peer, program, ...args, '--config', peerOf(lab.state, peer).configFile]);

/** The error of a command that must fail. */
async function refusal(peer: string, ...args: string[]): Promise<string> {
  const { code, stderr } = await kontikiOn(peer, ...args);
  assert.is.not(code, 0);
  return stderr;
}

/** Why a drain of peer-2 is still waiting. */
async function drainWaits(): Promise<string> {
  const { code, stderr } = await lab.kubectl(['drain', 'peer-2', '--ignore-daemonsets', '--timeout=4s']);
  assert.is.not(code, 0);
  return stderr;
}

test.before(async () => {
  await lab.up(3);
  const archive = join(lab.dir, 'image.tar');
  writeImageArchive(archive, busyboxImage('busybox:test'));
  await lab.dev('image', 'import', archive);
});
test.after(() => lab.vanish());

test('drain waits, and member remove and reset refuse, until another replica is in sync', async () => {
  await lab.ok(['cordon', 'peer-1', 'peer-3']);
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify(database) });
  await startedOn(/^peer-2\n$/);
  await lab.ok(['uncordon', 'peer-1']);
  await inSync(['peer-1', 'peer-2']);
  await lab.ok(['uncordon', 'peer-3']);
  const chain = 'add chain inet blocked in { type filter hook input priority 0; }';
  await lab.on('peer-1', 'nft', `add table inet blocked; ${chain}; add rule inet blocked in tcp dport 10260 drop`);
  await inSync(['peer-2'], 1);

  assert.match((await kontikiOn('peer-1', 'what-if', 'drain', 'peer-2')).stdout, lastReplica);
  assert.match(await drainWaits(), lastReplica);
  assert.match(await refusal('peer-1', 'member', 'remove', 'peer-2', '--force'), lastReplica);
  assert.match(await refusal('peer-2', 'reset', '--yes'), lastReplica);

  await lab.ok(['scale', 'statefulset/db', '--replicas=0']);
  await lab.eventually('a placeholder pod', async () => {
    const guard = await lab.request((client) => client.get(pods, 'replica-guard-peer-2', { namespace: 'kube-system' }), 1);
    return guard.spec?.nodeName;
  });
  assert.match(await drainWaits(), lastReplica);

  await lab.dev('stop', '2');
  await lab.leader();
  assert.match(await refusal('peer-2', 'reset', '--yes', '--delete-volumes'), lastReplica);
  await lab.startPeer('peer-2');

  await lab.on('peer-1', 'nft', 'delete table inet blocked');
  await inSync(['peer-1', 'peer-2']);
  await lab.ok(['drain', 'peer-2', '--ignore-daemonsets']);
});

test('a pod that fits on no node with a replica gets one where it fits', async () => {
  await lab.ok(['taint', 'node', 'peer-1', 'reserved:NoSchedule']);
  await lab.ok(['scale', 'statefulset/db', '--replicas=1']);
  await startedOn(/^peer-2\npeer-3\n$/);
  await inSync(['peer-1', 'peer-3']);
});

test('evacuate moves the replica and the pod off a node', async () => {
  await lab.ok(['taint', 'node', 'peer-1', 'reserved-']);
  await lab.ok(['uncordon', 'peer-2']);
  const { code, stderr } = await kontikiOn('peer-1', 'volume', 'evacuate', 'peer-3');
  assert.is(code, 0, stderr);
  await inSync(['peer-1', 'peer-2']);
  await startedOn(/^peer-2\npeer-3\npeer-[12]\n$/);
});

test('member remove --abandon-replicas removes the node with the last replica', async () => {
  const volume = await kontikiOn('peer-3', 'volume', 'mirror', 'data-db-0', '--replicas', '1');
  assert.is(volume.code, 0, volume.stderr);
  const node = await lab.ok(['get', 'pod/db-0', '-o', 'jsonpath={.spec.nodeName}']);
  await inSync([node]);
  assert.match(await refusal('peer-3', 'member', 'remove', node, '--force'), 'has the last in-sync replica');
  const { code, stderr } = await kontikiOn('peer-3', 'member', 'remove', node, '--force', '--abandon-replicas');
  assert.is(code, 0, stderr);
});

test('member remove --evacuate, with a kubeconfig of that node, takes a local volume and its snapshot along', async () => {
  const [node = ''] = (await lab.ok(['get', 'nodes', '-o', 'jsonpath={.items[*].metadata.name}'], { peer: 3 })).split(' ');
  const last = (args: string[], input?: object) => lab.ok(args, { peer: 3, ...(input && { input: JSON.stringify(input) }) });
  const { spec } = structuredClone(database);
  spec.volumeClaimTemplates[0]!.spec.storageClassName = 'local';
  await last(['delete', 'statefulset/db', '--wait=false']);
  await last(['cordon', 'peer-3']);
  await last(['apply', '-f', '-'], { ...database, metadata: { name: 'files' }, spec });
  await lab.prints(new RegExp(`^${node}\n$`), ['exec', 'files-0', '--', 'cat', '/data/starts'], { peer: 3 });
  const snapshot = { apiVersion: 'snapshot.storage.k8s.io/v1', kind: 'VolumeSnapshot', metadata: { name: 'before' } };
  await last(['apply', '-f', '-'], { ...snapshot, spec: { source: { persistentVolumeClaimName: 'data-files-0' } } });
  await last(['wait', 'volumesnapshot/before', '--for=jsonpath={.status.readyToUse}=true', '--timeout=120s']);

  const address = await last(['get', 'node', node, '-o', 'jsonpath={.status.addresses[0].address}']);
  const kubeconfig = join(lab.dir, 'of-node');
  await kontikiOn(node, 'kubeconfig', '--server', `https://${address}:6443`, '--file', kubeconfig);
  const retire = ['member', 'remove', node, '--evacuate'];
  assert.match(await refusal(node, ...retire), 'cannot remove itself');
  assert.match(await refusal('peer-3', ...retire), 'peer-3 is cordoned');
  await last(['uncordon', 'peer-3']);
  assert.match(await refusal('peer-3', ...retire), 'add --yes');
  assert.is(await last(['get', 'node', node, '-o', 'jsonpath={.spec.unschedulable}']), '');
  const { code, stdout, stderr } = await kontikiOn('peer-3', ...retire, '--yes', '--kubeconfig', kubeconfig);
  assert.is(code, 0, stdout + stderr);
  await lab.eventually('the pod has its file', async () => {
    assert.is(await last(['exec', 'files-0', '--', 'cat', '/data/starts']), `${node}\npeer-3\n`);
    return true;
  });
  const { items } = await lab.request((client) => client.list(persistentVolumes), 3);
  assert.equal(
    items.filter(isSnapshot).map((volume) => localVolumeOf(volume)?.node),
    ['peer-3'],
  );
});

test.run();
