/** What the cluster restores from the standbys of a killed command, with the real API and controllers. */
import * as assert from 'uvu/assert';
import { apply, asMade, removeAll, templateOf } from '../../../../src/compose-engine/project/project-objects.ts';
import { createStandby, removeStandbys, withFallback } from '../../../../src/compose-engine/releases/fallback.ts';
import { recordOf, secretOf } from '../../../../src/compose-engine/releases/records.ts';
import { readProject } from '../../../../src/compose-engine/releases/restore.ts';
import { type Snapshot, snapshotOf } from '../../../../src/compose-engine/releases/snapshot.ts';
import type { Api } from '../../../../src/compose-engine/session.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { standbyLabel } from '../../../../src/machinery/workloads/compose-standby.ts';
import { test } from '../../../support/uvu.ts';
import { converted } from '../../compose/project-of.ts';
import { sessionOf } from '../../compose-engine/stage.ts';
import { withWholeCluster } from '../whole-cluster.ts';

const here = { namespace: 'default' };
const task = 'restart: "no"';
/** These nodes complete every Job's pod that they get. */
const server = `${task}, deploy: {placement: {constraints: [node.hostname == none]}}`;
const device = 'devices: [/dev/zero]';
const named = 'volumes: ["data:/data"]';
const anonymous = 'volumes: ["data:/data", /cache]';
const id = `sha256:${'a'.repeat(64)}`;

const workloadOf = (image: string, more: string) =>
  converted(`name: shop\nservices: {web: {image: ${image}, ${more}}}\nvolumes: {data: {}}`).objects.find(templateOf)!;

interface Case {
  from: string;
  /** Omitted: the command is killed before it writes the new version. */
  to?: string;
  isRecreated?: true;
  recorded?: Partial<Snapshot>;
  meanwhile?(api: Api): Promise<unknown>;
  /** Those of the project's pods in the end. */
  images: string[];
}

async function renameStandby(api: Api): Promise<void> {
  const [standby] = (await api.client.list(r.jobs, { ...here, labelSelector: standbyLabel })).items;
  const { labels = {}, annotations = {} } = standby!.metadata;
  await removeStandbys(api, 'shop', () => true);
  await apply(api, { ...workloadOf('other', server), metadata: { name: 'other', labels, annotations } }, {});
  await api.client.patch(r.jobs, 'other', 'merge', { spec: { suspend: true } }, here);
}

const deleteSet = ({ client }: Api) => client.delete(r.statefulSets, 'web', here);

async function volumesOf({ client }: Api) {
  const { items } = await client.list(r.persistentVolumeClaims, here);
  return items.flatMap(({ metadata }) => (metadata.deletionTimestamp ? [] : metadata.uid));
}

function tieClaimsToSet({ client }: Api): Promise<unknown> {
  const spec = { persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } };
  return client.patch(r.statefulSets, 'web', 'merge', { spec }, here);
}

const gained = { from: named, to: anonymous, isRecreated: true } as const;
const lost = { from: `scale: 2, ${anonymous}`, to: named, isRecreated: true } as const;

const cases: Record<string, Case> = {
  'a server that is a Job returns': { from: server, to: server, images: ['old'] },
  'so does one that was only deleted': { from: server, images: ['old'] },
  'so does one that became a DaemonSet': { from: server, to: 'deploy: {mode: global}', images: ['old'] },
  'a Job gives way to the Deployment that it replaced': { from: '', to: server, images: ['old'] },
  'an awaited migration is neither ended nor repeated': {
    from: server,
    to: server,
    recorded: { migrations: ['web'] },
    images: ['new'],
  },
  'a Job that had completed is not repeated': { from: task, to: server, images: ['new'] },
  'nor is one whose new version has completed': { from: server, to: task, images: ['new'] },
  'an image that has only an ID returns': { from: '', to: '', recorded: { images: { web: id } }, images: [id] },
  'a device returns': { from: device, to: '', images: ['old'] },
  'a StatefulSet returns that has gained an anonymous volume': { ...gained, images: ['old'] },
  'so does one that has lost it, with its replicas': { ...lost, images: ['old', 'old'] },
  'so does one that is missing': { ...lost, meanwhile: deleteSet, images: ['old', 'old'] },
  'a StatefulSet is not deleted if its PVCs would follow': { ...gained, meanwhile: tieClaimsToSet, images: ['new'] },
  'a device returns beside an anonymous volume': { from: `${device}, ${anonymous}`, to: anonymous, images: ['old'] },
  'a Job of another name is no standby': { from: server, meanwhile: renameStandby, images: [] },
};

for (const [name, { from, to, isRecreated, recorded, meanwhile, images }] of Object.entries(cases)) {
  test(name, () =>
    withWholeCluster(async ({ client, clock }) => {
      const api = sessionOf(client, clock);
      const present = await apply(api, workloadOf('old', from), {});
      await clock.advance(1_000);

      const snapshot = { ...snapshotOf(await readProject(api, 'shop')), ...recorded };
      const record = recordOf(
        await client.create(r.secrets, secretOf('shop', { number: 2, state: 'pending', description: '' }, 'cli'), here),
      );
      const next = to === undefined ? undefined : withFallback(workloadOf('new', to), snapshot, record);
      await createStandby(api, { snapshot, record, added: [] }, present, next);
      const volumes = await volumesOf(api);
      if (present.kind === 'Job' || isRecreated) await removeAll(api, [asMade(present)]);
      if (next) await apply(api, next, {});
      await meanwhile?.(api);
      await clock.advance(35_000);

      const { objects, pods } = await readProject(api, 'shop');
      assert.equal(
        pods.map(({ spec }) => spec!.containers[0]!.image),
        images,
      );
      assert.ok(objects.length >= new Set(images).size, 'the next command finds the workload');
      const left = [...(await client.list(r.jobs, here)).items, ...(await client.list(r.statefulSets, here)).items];
      assert.not(left.some(({ metadata }) => metadata.name.startsWith('compose-standby')));
      const kept = await volumesOf(api);
      for (const uid of volumes) assert.ok(kept.includes(uid), 'no PVC is lost');
    }),
  );
}

test.run();
