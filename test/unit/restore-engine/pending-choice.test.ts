/** While a full restore waits for --use-file or --use-backup, every view says so, and none advises erasing. */
import * as assert from 'uvu/assert';
import { encodeObject } from '../../../src/api/objects/stored-objects.ts';
import { statusText } from '../../../src/cli/nodes/status-text.ts';
import { detachedVolumes, volumePrefix } from '../../../src/cluster/backup/recovery/restored-volumes.ts';
import { examineLeftVolumes } from '../../../src/doctor/left-volumes.ts';
import { decodeJson } from '../../../src/lib/text/bytes.ts';
import type { PersistentVolume } from '../../../src/machinery/kinds/kind-types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { localSize, localSource } from '../../../src/machinery/volumes/local.ts';
import { lossEvent, missingFile, wiped } from '../../../src/machinery/volumes/lost.ts';
import { pendingChoices } from '../../../src/machinery/volumes/restoring.ts';
import type { BackupStatus } from '../../../src/rpc/messages/backup.ts';
import type { StoreImage } from '../../../src/store/index.ts';
import { test } from '../../support/uvu.ts';
import { inShop } from '../cluster/problems/cases.ts';
import { problemCluster } from '../cluster/problems/cluster.ts';
import { outputAgainst } from '../machinery/commands/kubeconfig/mock-output.ts';

const saved = {
  apiVersion: 'v1',
  kind: 'PersistentVolume',
  metadata: { name: 'pv', annotations: { [localSize]: '1', [missingFile]: 'true' } },
  spec: { csi: localSource('newest', 'a'), claimRef: { namespace: 'shop', name: 'web' } },
};
const image = { records: [[{ key: `${volumePrefix}pv`, value: encodeObject(saved) }]] } as unknown as StoreImage;
const volume = decodeJson<PersistentVolume>(detachedVolumes(image, new Map(), ['pv'], () => 'id')[0]![1]);
const file = { handle: 'newest', file: '/newest.ext4', bytes: 1, pendingFor: pendingChoices([volume]).get('newest') };

function assertPending(text: string): void {
  assert.match(text, '--use-file');
  assert.not.match(text, /purge|delete/);
}

test('why names the choice, for the PVC and for its pod', async () => {
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'web' } }];
  await using cluster = await problemCluster([
    inShop(r.persistentVolumeClaims, { spec: { volumeName: 'pv' }, status: { phase: 'Bound' } }),
    inShop(r.pods, {
      spec: { nodeName: 'a', containers: [{ name: 'web', image: 'web' }], volumes },
      status: { phase: 'Pending' },
    }),
    [r.persistentVolumes, volume],
  ]);
  for (const object of ['pvc/web', 'pod/web']) assertPending((await cluster.why('administrator', object)).text);
});

test('status and why cluster name the choice, and do not advise resuming the backups', async () => {
  await using cluster = await problemCluster([[r.persistentVolumes, volume]]);
  const backups: BackupStatus = { makers: [], isOverdue: true, isPaused: true };
  cluster.node.backups = async () => backups;

  const status = statusText({ nodeName: 'a', pid: 7, backups, problems: await cluster.problems() });
  for (const text of [status, (await cluster.why()).text]) {
    assertPending(text);
    assert.not.match(text, 'backup resume');
  }
});

test('the Event names the choice', () => assertPending(lossEvent(volume, wiped('a'))));

test('doctor names the choice', () => assertPending(JSON.stringify(examineLeftVolumes([file]))));

function outputOf(...words: string[]): Promise<string> {
  const node = { metadata: { name: 'a' }, status: { conditions: [{ type: 'Ready', status: 'True' }] } };
  const respond = (requested: string): object => {
    if (requested.includes('/proxy/')) return [file];
    if (requested.includes('deleted-volumes')) return { items: [], unreachable: [] };
    return { items: [requested.includes('/nodes') ? node : volume] };
  };
  return outputAgainst(respond, ...words);
}

test('volume list names the choice, and a purge warns of it', async () => {
  assertPending(await outputOf('volume', 'list'));
  const rows: { phase: string }[] = JSON.parse(await outputOf('volume', 'list', '-o', 'json'));
  assert.equal(new Set(rows.map(({ phase }) => phase)), new Set(['RestorePending']));
  assert.match(await outputOf('volume', 'purge', 'newest', '--yes'), '--use-file shop/web');
});

test.run();
