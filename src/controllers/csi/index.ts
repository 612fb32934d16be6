/** Controllers for CSI volumes, and for snapshots of any volume. */
import type { Controller, ControllerContext } from '../context.ts';
import { builtInSnapshotter } from '../volume-snapshot/built-in/index.ts';
import { volumeSnapshotController } from '../volume-snapshot/index.ts';
import { SnapshotKinds } from '../volume-snapshot/snapshot-kinds.ts';
import { csiAttacher } from './attacher/index.ts';
import { csiCapacity } from './capacity/index.ts';
import { DriverServices } from './driver-service.ts';
import { csiModifier } from './modifier/index.ts';
import { csiProvisioner } from './provisioner/index.ts';
import { csiResizer } from './resizer/index.ts';
import { csiSnapshotter } from './snapshotter/index.ts';

export function csiControllers(context: ControllerContext): Controller[] {
  const services = new DriverServices(context);
  const kinds = new SnapshotKinds(context);
  const ofVolumes = [csiProvisioner, csiAttacher, csiResizer, csiModifier, csiCapacity].map((make) => make(context, services));
  const snapshotters = [builtInSnapshotter(context, kinds), csiSnapshotter(context, services, kinds)];
  return [
    ...ofVolumes,
    volumeSnapshotController(context, kinds, () => services.sideCars.hasSnapshotController()),
    ...snapshotters,
  ];
}
