/**
 * Binds VolumeSnapshots to their contents, and deletes those with them. Defers to the upstream snapshot controller if it is
 * installed. The snapshots themselves are taken by ./built-in and ../csi/snapshotter.
 */
import { periodLeftMs } from '../../lib/time/stored-time.ts';
import { keyOf, splitKey } from '../../machinery/client/informer.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound, unless } from '../../machinery/values/status.ts';
import { localClassName, localDriver } from '../../machinery/volumes/local.ts';
import * as s from '../../machinery/volumes/snapshots.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { deleteUnchanged, queueController } from '../queue-controller.ts';
import { contentNameOf, contentOf, type Plan, planBesideUpstream, planSnapshot, snapshotStatus } from './plan.ts';
import type { SnapshotKinds } from './snapshot-kinds.ts';
import { SnapshotWriter } from './snapshot-writer.ts';
import { beingDeleted, defaultClass, driverOf, isDefault } from './source.ts';

/** No event signals the changes of PVCs. */
const claimMs = 5_000;
/** How long a new snapshot is left to the upstream controller alone, and how often its removal is checked for. */
const upstreamMs = 30_000;

export function volumeSnapshotController(
  context: ControllerContext,
  kinds: SnapshotKinds,
  isUpstreamInstalled: () => Promise<boolean>,
): Controller {
  const { client, clock } = context;
  const volumes = context.informer(r.persistentVolumes);
  const claims = context.informer(r.persistentVolumeClaims);
  const recorder = context.recorder('snapshot-controller');
  const writer = new SnapshotWriter(client, clock, recorder);
  const { queue, ...controller } = queueController(context, {
    name: 'volume-snapshot',
    concurrency: 4,
    keysOf: s.volumeSnapshots,
    reconcile,
    start: (signal) => void kinds.start(signal),
  });

  kinds.onChange((kind, object) => {
    if (kind === s.volumeSnapshots) queue.add(keyOf(object));
    else if (kind === s.volumeSnapshotContents) {
      const { name, namespace } = (object as s.VolumeSnapshotContent).spec.volumeSnapshotRef;
      queue.add(`${namespace}/${name}`);
    } else for (const snapshot of kinds.all(s.volumeSnapshots)) queue.add(keyOf(snapshot));
  });

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const hasUpstream = await isUpstreamInstalled();
    const { namespace, name } = splitKey(key);
    const snapshot = kinds.get(s.volumeSnapshots, namespace, name);
    if (!kinds.known || !snapshot) return;
    // The watch delivers the new class.
    if (await provideClass(signal)) return;

    const { creationTimestamp, deletionTimestamp } = snapshot.metadata;
    if (hasUpstream) {
      const leftMs = periodLeftMs(Date.parse(creationTimestamp ?? ''), upstreamMs, clock.wallMs());
      if (leftMs > 0) return queue.addAfter(key, leftMs);
      if (deletionTimestamp || !snapshot.status?.readyToUse) queue.addAfter(key, upstreamMs);
    }

    const planWith = (contents: readonly s.VolumeSnapshotContent[]) =>
      (hasUpstream ? planBesideUpstream : planSnapshot)(snapshot, {
        classes: kinds.all(s.volumeSnapshotClasses),
        contents,
        claims: claims.list(namespace),
        volumes: volumes.list(),
      });
    let plan = planWith(kinds.all(s.volumeSnapshotContents));
    if (plan.step === 'release') {
      // The cache may not show a new content yet, which would be left behind.
      const content = await ifFound(client.get(s.volumeSnapshotContents, contentNameOf(snapshot), { signal }));
      if (content) plan = planWith([content]);
    }
    await take(snapshot, plan, signal);
  }

  /** Creates a class, so that users need not name one. A no-op if a class has the driver's own name, or is its default. */
  async function provideClass(signal: AbortSignal): Promise<boolean> {
    const isEnough = (each: s.VolumeSnapshotClass) =>
      each.metadata.name === localClassName || each.driver === localDriver || (driverOf(each) === localDriver && isDefault(each));
    if (kinds.all(s.volumeSnapshotClasses).some(isEnough)) return false;

    const metadata = { name: localClassName, annotations: { [defaultClass]: 'true' } };
    const snapshotClass = { metadata, driver: localDriver, deletionPolicy: 'Delete' as const };
    await unless('AlreadyExists', client.create<s.VolumeSnapshotClass>(s.volumeSnapshotClasses, snapshotClass, { signal }));
    return true;
  }

  async function take(snapshot: s.VolumeSnapshot, plan: Plan, signal: AbortSignal): Promise<void> {
    const update = (content: s.VolumeSnapshotContent) => ifFound(client.update(s.volumeSnapshotContents, content, { signal }));
    switch (plan.step) {
      case 'none':
        return;
      case 'refuse':
        queue.addAfter(keyOf(snapshot), claimMs);
        return writer.refuse(snapshot, plan.reason, plan.message, signal);
      case 'name-class':
        return writer.nameClass(snapshot, plan.name, signal);
      case 'protect':
        return writer.protect(snapshot, signal);
      case 'make': {
        await unless('AlreadyExists', client.create(s.volumeSnapshotContents, contentOf(snapshot, plan), { signal }));
        const message = `Waiting for a snapshot ${keyOf(snapshot)} to be created by the CSI driver.`;
        return recorder.record(snapshot, 'Normal', 'CreatingSnapshot', message);
      }
      case 'bind': {
        const { spec } = plan.content;
        const volumeSnapshotRef = { ...spec.volumeSnapshotRef, uid: snapshot.metadata.uid ?? '' };
        await update({ ...plan.content, spec: { ...spec, volumeSnapshotRef } });
        return;
      }
      case 'report':
        return writer.report(snapshot, snapshotStatus(plan.content), signal);
      case 'wait':
        queue.addAfter(keyOf(snapshot), claimMs);
        return writer.wait(snapshot);
      case 'mark': {
        const { metadata } = plan.content;
        await update({
          ...plan.content,
          metadata: { ...metadata, annotations: { ...metadata.annotations, [beingDeleted]: 'yes' } },
        });
        return;
      }
      case 'delete':
        // The policy that was read must still hold.
        await ifFound(deleteUnchanged(client, s.volumeSnapshotContents, plan.content, { signal }));
        return;
      case 'release':
        return writer.release(snapshot, signal);
    }
  }

  return controller;
}
