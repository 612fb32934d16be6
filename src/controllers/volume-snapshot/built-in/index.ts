/**
 * Takes and deletes the snapshots of built-in volumes, as a CSI driver's snapshotter sidecar does: it writes contents, and never
 * VolumeSnapshots. So it works with the upstream snapshot controller too. A key is a snapshot handle.
 */
import { destroy } from '../../../lib/removal.ts';
import { keyOf } from '../../../machinery/client/informer.ts';
import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { ifFound, unless } from '../../../machinery/values/status.ts';
import { volumesNaming } from '../../../machinery/volumes/by-claim.ts';
import * as s from '../../../machinery/volumes/snapshots.ts';
import type { Controller, ControllerContext } from '../../context.ts';
import { deleteUnchanged, queueController } from '../../queue-controller.ts';
import { writeStatus } from '../../same.ts';
import { withoutFinalizer } from '../../storage-protection/plan.ts';
import type { SnapshotKinds } from '../snapshot-kinds.ts';
import { contentFinalizer, isEnding, isOf } from '../source.ts';
import { type Binding, freeingContent, handleOf, holdsSnapshot, isHandle, namesOf, planContent, readyStatus } from './plan.ts';

/** The retry delay of a failed content, and while the snapshot kinds are not known. */
const retryMs = 5_000;

export function builtInSnapshotter(context: ControllerContext, kinds: SnapshotKinds): Controller {
  const { client, clock } = context;
  const volumes = context.informer(r.persistentVolumes);
  const recorder = context.recorder('snapshot-controller');
  const { queue, ...controller } = queueController(context, { name: 'built-in-snapshotter', concurrency: 1, reconcile });

  const enqueue = (content: s.VolumeSnapshotContent) => {
    const handle = handleOf(content);
    if (handle !== undefined) queue.add(handle);
  };
  volumes.onChange(({ object }) => holdsSnapshot(object) && queue.add(object.metadata.name));
  kinds.onChange((kind, object) => {
    if (kind === s.volumeSnapshotContents) enqueue(object as s.VolumeSnapshotContent);
    if (kind !== s.volumeSnapshots) return;
    for (const content of kinds.all(s.volumeSnapshotContents)) if (isOf(content, object as s.VolumeSnapshot)) enqueue(content);
    for (const { metadata } of volumesNaming(volumes, keyOf(object)).filter(holdsSnapshot)) queue.add(metadata.name);
  });

  async function reconcile(handle: string, signal: AbortSignal): Promise<void> {
    if (!kinds.known) return queue.addAfter(handle, retryMs);
    const contents = kinds.all(s.volumeSnapshotContents).filter((content) => handleOf(content) === handle);
    const bindings = contents.map((content) => {
      const { namespace, name } = content.spec.volumeSnapshotRef;
      return bindingOf(content, kinds.get(s.volumeSnapshots, namespace, name));
    });
    const found = volumes.get(undefined, handle);
    const volume = found && holdsSnapshot(found) ? found : undefined;

    if (volume && !volume.metadata.deletionTimestamp) await publishNames(volume, bindings, signal);
    if (bindings.some(awaitsRelease)) await end(handle, signal);
    for (const binding of bindings) if (!isEnding(binding.content, binding.snapshot)) await serve(binding, volume, signal);
  }

  /** PVCs name their source, so the volume may match only the names that its snapshots have now. */
  async function publishNames(volume: PersistentVolume, bindings: readonly Binding[], signal: AbortSignal): Promise<void> {
    const { namespace, name = '' } = volume.spec?.claimRef ?? {};
    const annotations = namesOf(volume, kinds.get(s.volumeSnapshots, namespace, name), bindings);
    if (Object.entries(annotations).every(([key, value]) => (volume.metadata.annotations?.[key] ?? null) === value)) return;

    await ifFound(client.patch(r.persistentVolumes, volume.metadata.name, 'merge', { metadata: { annotations } }, { signal }));
  }

  /** Uses no cache, which may lack a new content, a new Retain policy or the volume. */
  async function end(handle: string, signal: AbortSignal): Promise<void> {
    const volume = isHandle(handle) ? await ifFound(client.get(r.persistentVolumes, handle, { signal })) : undefined;
    const { items } = await client.list(s.volumeSnapshotContents, { signal });
    const bindings: Binding[] = [];
    for (const content of items.filter((each) => handleOf(each) === handle)) {
      const { namespace, name, uid } = content.spec.volumeSnapshotRef;
      const namesake = uid ? await ifFound(client.get(s.volumeSnapshots, name, { namespace, signal })) : undefined;
      bindings.push(bindingOf(content, namesake));
    }

    const freeing = freeingContent(bindings);
    if (freeing && volume && holdsSnapshot(volume) && !volume.metadata.deletionTimestamp) {
      const reason = { type: 'object-deleted', kind: s.volumeSnapshotContents.kind, name: freeing.metadata.name } as const;
      await destroy(`PersistentVolume ${handle}`, { reason, logger: context.logger }, () =>
        ifFound(deleteUnchanged(client, r.persistentVolumes, volume, { signal })),
      );
    }

    for (const { content } of bindings.filter(awaitsRelease))
      await ifFound(client.update(s.volumeSnapshotContents, withoutFinalizer(content, contentFinalizer), { signal }));
  }

  async function serve(binding: Binding, volume: PersistentVolume | undefined, signal: AbortSignal): Promise<void> {
    const { content, snapshot } = binding;
    const ofClaim = volumesNaming(volumes, `${snapshot?.metadata.namespace}/${snapshot?.spec.source.persistentVolumeClaimName}`);
    const plan = planContent(binding, volume, ofClaim);
    switch (plan.step) {
      case 'none':
        return;
      case 'protect': {
        const metadata = { ...content.metadata, finalizers: [...(content.metadata.finalizers ?? []), contentFinalizer] };
        await ifFound(client.update(s.volumeSnapshotContents, { ...content, metadata }, { signal }));
        return;
      }
      case 'take':
        await unless('AlreadyExists', client.create(r.persistentVolumes, plan.volume, { signal }));
        return;
      case 'fail':
        queue.addAfter(handleOf(content)!, retryMs);
        return fail(content, plan.message, signal);
      case 'report': {
        const { phase, message = '' } = plan.volume.status ?? {};
        if (phase === 'Failed') return fail(content, message, signal);
        return writeStatus(client, s.volumeSnapshotContents, content, readyStatus(content, plan.volume, clock.wallMs()), signal);
      }
    }
  }

  async function fail(content: s.VolumeSnapshotContent, message: string, signal: AbortSignal): Promise<void> {
    if (content.status?.error?.message === message) return;
    const error = { message, time: new Date(clock.wallMs()).toISOString() };
    await writeStatus(client, s.volumeSnapshotContents, content, { ...content.status, readyToUse: false, error }, signal);
    recorder.record(content, 'Warning', 'SnapshotCreationFailed', message);
  }

  return controller;
}

/** `namesake`: the snapshot with the name that the content references. */
function bindingOf(content: s.VolumeSnapshotContent, namesake: s.VolumeSnapshot | undefined): Binding {
  return { content, snapshot: namesake && isOf(content, namesake) ? namesake : undefined };
}

function awaitsRelease({ content, snapshot }: Binding): boolean {
  return isEnding(content, snapshot) && content.metadata.finalizers?.includes(contentFinalizer) === true;
}
