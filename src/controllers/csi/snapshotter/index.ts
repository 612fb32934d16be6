/** Creates and deletes the snapshots of CSI drivers. Defers to the driver's snapshotter sidecar if it has one. */

import { errorMessage } from '../../../lib/errors.ts';
import { destroy } from '../../../lib/removal.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { ifFound, isReason } from '../../../machinery/values/status.ts';
import { localDriver } from '../../../machinery/volumes/local.ts';
import * as s from '../../../machinery/volumes/snapshots.ts';
import type { CsiSnapshot } from '../../../protocols/csi/calls.ts';
import { isUncertain } from '../../../protocols/grpc/grpc-error.ts';
import type { Controller, ControllerContext } from '../../context.ts';
import { queueController } from '../../queue-controller.ts';
import { withoutFinalizer } from '../../storage-protection/plan.ts';
import { secretOfContent } from '../../volume-snapshot/secrets.ts';
import type { SnapshotKinds } from '../../volume-snapshot/snapshot-kinds.ts';
import { contentFinalizer, driverOf, isOf } from '../../volume-snapshot/source.ts';
import { can, type DriverServices, rediscoverMs, type Service } from '../driver-service.ts';
import { driverParameters } from '../provisioner/plan.ts';
import * as p from './plan.ts';

/** Poll interval while a snapshot is not ready. */
const unreadyMs = 2_000;

export function csiSnapshotter(context: ControllerContext, services: DriverServices, kinds: SnapshotKinds): Controller {
  const { client, clock } = context;
  const volumes = context.informer(r.persistentVolumes);
  const recorder = context.recorder('snapshot-controller');
  const { queue, ...controller } = queueController(context, {
    name: 'csi-snapshotter',
    concurrency: 4,
    keysOf: s.volumeSnapshotContents,
    reconcile,
  });
  kinds.onChange((kind, object) => {
    if (kind === s.volumeSnapshotContents) queue.add(object.metadata.name);
    if (kind !== s.volumeSnapshots) return;
    for (const content of kinds.all(s.volumeSnapshotContents)) {
      if (isOf(content, object as s.VolumeSnapshot)) queue.add(content.metadata.name);
    }
  });

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const content = kinds.get(s.volumeSnapshotContents, undefined, key);
    if (!kinds.known || !content || driverOf(content.spec) === localDriver) return;
    const snapshot = kinds.all(s.volumeSnapshots).find((each) => isOf(content, each));
    const plan = p.planContent(content, snapshot);
    if (plan.step === 'none') return;
    const { driver } = content.spec;
    try {
      const service = await services.find(driver, { unless: 'csi-snapshotter', near: nodeNear(content) });
      if (service) await step(content, plan, service, signal);
      else queue.addAfter(key, rediscoverMs);
    } catch (error) {
      signal.throwIfAborted();
      if (isReason(error, 'Conflict')) throw error;
      const [reason, verb] = plan.step === 'delete' ? ['SnapshotDeleteError', 'delete'] : ['SnapshotCreationFailed', 'create'];
      recorder.record(content, 'Warning', reason, `Failed to ${verb} snapshot: ${errorMessage(error)}`);
      if (!isReason(error, 'NotFound')) await fail(content, errorMessage(error), signal);
      throw error;
    }
  }

  /** Some drivers keep volumes on node-local disks. */
  function nodeNear({ spec }: s.VolumeSnapshotContent): string | undefined {
    const isSource = ({ driver, volumeHandle }: { driver: string; volumeHandle: string }) =>
      driver === spec.driver && volumeHandle === spec.source.volumeHandle;
    const original = volumes.list().find((volume) => volume.spec?.csi && isSource(volume.spec.csi));
    return original && services.nodeNear(original);
  }

  async function step(
    content: s.VolumeSnapshotContent,
    plan: p.ContentPlan,
    service: Service,
    signal: AbortSignal,
  ): Promise<void> {
    const { metadata, spec } = content;
    switch (plan.step) {
      case 'none':
        return;
      case 'protect': {
        const finalizers = [...(metadata.finalizers ?? []), contentFinalizer];
        await client.update(s.volumeSnapshotContents, { ...content, metadata: { ...metadata, finalizers } }, { signal });
        return;
      }
      case 'create':
        return writeContentStatus(content, await create(content, plan.volumeHandle, service, signal), signal);
      case 'poll': {
        // Without ListSnapshots, assume that the snapshot exists.
        const found = can(service, 'listSnapshots') ? await find(content, plan.handle, service, signal) : { readyToUse: true };
        return writeContentStatus(content, { ...found, snapshotId: plan.handle }, signal);
      }
      case 'delete': {
        const snapshotId = plan.handle ?? (await create(content, spec.source.volumeHandle ?? '', service, signal)).snapshotId;
        const secrets = await services.secret(secretOfContent(content), signal);
        // The cache may not show a new Retain policy yet. That update requeues the key.
        const current = await ifFound(client.get(s.volumeSnapshotContents, metadata.name, { signal }));
        if (current?.metadata.uid !== metadata.uid || current?.spec.deletionPolicy !== 'Delete') return;
        const reason = { type: 'object-deleted', kind: s.volumeSnapshotContents.kind, name: metadata.name } as const;
        await destroy(`snapshot ${snapshotId} of ${spec.driver}`, { reason, logger: context.logger }, () =>
          services.call(service, 'csi.v1.Controller/DeleteSnapshot', { snapshotId: snapshotId ?? '', secrets }),
        );
        return release(content, signal);
      }
      case 'release':
        return release(content, signal);
    }
  }

  const release = async ({ metadata }: s.VolumeSnapshotContent, signal: AbortSignal) => {
    const now = await ifFound(client.get(s.volumeSnapshotContents, metadata.name, { signal }));
    if (now) await ifFound(client.update(s.volumeSnapshotContents, withoutFinalizer(now, contentFinalizer), { signal }));
  };

  async function create(
    content: s.VolumeSnapshotContent,
    sourceVolumeId: string,
    service: Service,
    signal: AbortSignal,
  ): Promise<CsiSnapshot> {
    if (!can(service, 'snapshots')) throw new Error(`driver ${service.driver} does not support snapshots`);
    const snapshotClass = kinds.get(s.volumeSnapshotClasses, undefined, content.spec.volumeSnapshotClassName ?? '');
    const secrets = await services.secret(secretOfContent(content), signal);
    // Written first, since the response may be lost.
    await annotate(content, 'yes', signal);
    try {
      const request = { sourceVolumeId, name: p.snapshotNameOf(content), parameters: driverParameters(snapshotClass), secrets };
      const { snapshot } = await services.call(service, 'csi.v1.Controller/CreateSnapshot', request);
      if (!snapshot?.snapshotId) throw new Error('the CSI driver returned a snapshot without an ID');
      return snapshot;
    } catch (error) {
      if (!isUncertain(error)) await annotate(content, null, signal);
      throw error;
    }
  }

  async function find(content: s.VolumeSnapshotContent, snapshotId: string, service: Service, signal: AbortSignal) {
    const secrets = await services.secret(secretOfContent(content), signal);
    const { entries = [] } = await services.call(service, 'csi.v1.Controller/ListSnapshots', { snapshotId, secrets });
    const found = entries.find(({ snapshot }) => snapshot?.snapshotId === snapshotId)?.snapshot;
    if (!found) throw new Error(`can not find snapshot for snapshotID ${snapshotId}`);
    return found;
  }

  function annotate({ metadata }: s.VolumeSnapshotContent, value: 'yes' | null, signal: AbortSignal) {
    const patch = { metadata: { annotations: { [p.beingCreated]: value } } };
    return client.patch(s.volumeSnapshotContents, metadata.name, 'merge', patch, { signal });
  }

  async function writeContentStatus(content: s.VolumeSnapshotContent, found: CsiSnapshot, signal: AbortSignal): Promise<void> {
    const status = p.contentStatus(found, clock.wallMs());
    const patch = { status: { ...status, error: null } };
    await client.patch(s.volumeSnapshotContents, content.metadata.name, 'merge', patch, { subresource: 'status', signal });
    if (!status.readyToUse) return queue.addAfter(content.metadata.name, unreadyMs);
    if (content.spec.source.volumeHandle) await annotate(content, null, signal);
  }

  async function fail({ metadata, status }: s.VolumeSnapshotContent, message: string, signal: AbortSignal): Promise<void> {
    if (status?.error?.message === message) return;
    const error = { message, time: new Date(clock.wallMs()).toISOString() };
    const patch = { status: { readyToUse: status?.readyToUse ?? false, error } };
    await ifFound(client.patch(s.volumeSnapshotContents, metadata.name, 'merge', patch, { subresource: 'status', signal }));
  }

  return controller;
}
