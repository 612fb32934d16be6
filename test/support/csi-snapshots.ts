/** The test driver's snapshots: real copies of its volumes' directories, with strict CSI semantics. */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { CsiSnapshot, RequestOf } from '../../src/protocols/csi/calls.ts';
import { GrpcError } from '../../src/protocols/grpc/grpc-error.ts';

type Create = RequestOf<'csi.v1.Controller/CreateSnapshot'>;

export class Snapshots {
  readonly taken = new Map<string, CsiSnapshot & { parameters: string }>();
  /** How many times a new snapshot reports that it is not ready. */
  delays = 0;

  /** `volume`: the source; undefined when there is none. */
  create(
    store: string,
    { name, sourceVolumeId, parameters = {} }: Create,
    volume: { dir: string; bytes: number } | undefined,
  ): { snapshot: CsiSnapshot } {
    if (!name || !sourceVolumeId) throw new GrpcError('InvalidArgument', 'name and source_volume_id are required');
    const snapshotId = `snap-${name}`;
    let snapshot = this.taken.get(snapshotId);
    if (snapshot && (snapshot.sourceVolumeId !== sourceVolumeId || snapshot.parameters !== JSON.stringify(parameters)))
      throw new GrpcError('AlreadyExists', `${name} is there, but differs`);
    if (!snapshot) {
      if (!volume) throw new GrpcError('NotFound', `there is no volume ${sourceVolumeId}`);
      cpSync(join(store, volume.dir), join(store, snapshotId), { recursive: true });
      const creationTime = { seconds: 1_700_000_000, nanos: 5 };
      snapshot = { snapshotId, sourceVolumeId, sizeBytes: volume.bytes, creationTime, parameters: JSON.stringify(parameters) };
      this.taken.set(snapshotId, snapshot);
    }
    snapshot.readyToUse = this.delays-- <= 0;
    return { snapshot };
  }

  delete(store: string, { snapshotId }: RequestOf<'csi.v1.Controller/DeleteSnapshot'>): object {
    if (!snapshotId) throw new GrpcError('InvalidArgument', 'snapshot_id is required');
    rmSync(join(store, snapshotId), { recursive: true, force: true });
    this.taken.delete(snapshotId);
    return {};
  }

  list({ snapshotId }: RequestOf<'csi.v1.Controller/ListSnapshots'>): object {
    const entries = [...this.taken.values()].filter((each) => !snapshotId || each.snapshotId === snapshotId);
    return { entries: entries.map((snapshot) => ({ snapshot })) };
  }

  /** Fills a new volume from a snapshot. */
  restore(store: string, snapshotId: string, volume: string, bytes: number): void {
    const { sizeBytes = 0 } = this.taken.get(snapshotId) ?? {};
    if (sizeBytes === 0) throw new GrpcError('NotFound', `there is no snapshot ${snapshotId}`);
    if (bytes < sizeBytes) throw new GrpcError('OutOfRange', `${snapshotId} needs ${sizeBytes} bytes`);
    cpSync(join(store, snapshotId), join(store, volume), { recursive: true });
  }
}
