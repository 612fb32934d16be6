/** The real API with its history, controllers and scheduler. Agents only keep a list of files, and start no containers. */
import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { duplexPair, Readable } from 'node:stream';
import { kinds } from '../../../src/api/kinds/index.ts';
import type { RestorationRun } from '../../../src/history/client/restore-text.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { Informer } from '../../../src/machinery/client/informer.ts';
import type { PersistentVolume } from '../../../src/machinery/kinds/kind-types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { quantityValue } from '../../../src/machinery/values/quantity.ts';
import { isReason, StatusError } from '../../../src/machinery/values/status.ts';
import { isAwaitingBackup, localFinalizer, localSize, localVolumeOf, wantedSize } from '../../../src/machinery/volumes/local.ts';
import { missingFile } from '../../../src/machinery/volumes/lost.ts';
import { fromTrash } from '../../../src/machinery/volumes/trash.ts';
import { volumeSummary } from '../../../src/machinery/volumes/volume-summary.ts';
import type { Session } from '../../../src/restore-engine/session.ts';
import { startScheduler } from '../../../src/scheduler/index.ts';
import { untilWith } from '../../support/until.ts';
import { definingApi } from '../api/crd-support.ts';
import { recordedHistory } from '../api/history/recorded-history.ts';
import { FakeHealth, nodeNamed } from '../controllers/cluster.ts';
import { settledCluster } from '../controllers/whole-cluster.ts';

export const until = untilWith({ timeoutMs: 60_000 });
export const nodeNames = ['one', 'two', 'three'];
/** Only `three` has it. */
export const taint = { key: 'dedicated', value: 'db', effect: 'NoSchedule' };
/** As an agent rounds it. */
export const fileSize = (storage: string) => Math.ceil(quantityValue(storage) / 4096) * 4096;

export async function restoreStage() {
  const trash: { node: string }[] = [];
  /** The PVs whose files grow without a report. */
  const unreported = new Set<string>();
  const connect = async (node: string) => {
    const [near, far] = duplexPair();
    const own = JSON.stringify(trash.filter((entry) => entry.node === node));
    createServer((_, response) => response.setHeader('connection', 'close').end(own)).emit('connection', far);
    return near;
  };
  const store = await settledCluster(systemClock.wallMs());
  const history = await recordedHistory(store);
  const nodeHealth = new FakeHealth();
  const it = await definingApi({ store, kinds, history, nodeHealth, agents: { connect } });
  const client = it.api.client();

  for (const name of nodeNames) {
    nodeHealth.set(name, 'alive');
    const { metadata, status } = nodeNamed(name);
    const labels = { ...metadata.labels, zone: name === 'one' ? 'a' : 'b' };
    await client.create(r.nodes, { metadata: { name, labels }, spec: { taints: name === 'three' ? [taint] : [] } });
    await client.patch(r.nodes, name, 'merge', { status }, { subresource: 'status' });
  }

  const report = (name: string, annotations: object, resourceVersion?: string) =>
    client.patch(r.persistentVolumes, name, 'merge', { metadata: { resourceVersion, annotations } }, { subresource: 'status' });

  async function seeVolume(volume: PersistentVolume): Promise<unknown> {
    const { name, resourceVersion, annotations = {}, deletionTimestamp, finalizers = [] } = volume.metadata;
    const { claimRef, capacity } = volume.spec!;
    if (deletionTimestamp) {
      if (!finalizers.includes(localFinalizer)) return undefined;
      const claim = { claim: `${claimRef?.namespace}/${claimRef?.name}`, claimUid: claimRef?.uid };
      const entry = { ...localVolumeOf(volume)!, ...claim, volume: name, deletedAt: deletionTimestamp };
      const bytes = fileSize(annotations[wantedSize] ?? annotations[localSize] ?? '0');
      unreported.delete(name);
      trash.push({ ...entry, ...{ bytes, summary: volumeSummary(volume) } });
      const metadata = { resourceVersion, finalizers: finalizers.filter((each) => each !== localFinalizer) };
      return client.patch(r.persistentVolumes, name, 'merge', { metadata });
    }
    if (isAwaitingBackup(volume) && !annotations[fromTrash]) return undefined;

    const wanted = annotations[wantedSize] ?? (annotations[localSize] ? undefined : capacity?.storage);
    const grows = wanted !== undefined && fileSize(wanted) > Number(annotations[localSize] ?? 0);
    return grows && !unreported.has(name) && report(name, { [localSize]: String(fileSize(wanted)) }, resourceVersion);
  }

  const failures: unknown[] = [];
  // The next version of the object is seen again.
  const record = (error: unknown) => isReason(error, 'Conflict') || isReason(error, 'NotFound') || failures.push(error);
  const common = { client, clock: systemClock, random: systemRandom, logger: silentLogger };
  const volumes = new Informer({ ...common, resource: r.persistentVolumes });
  const pods = new Informer({ ...common, resource: r.pods });
  volumes.onChange(({ type, object }) => void (type !== 'deleted' && seeVolume(object).catch(record)));
  pods.onChange(({ type, object: { metadata } }) => {
    if (type === 'deleted' || !metadata.deletionGracePeriodSeconds) return;
    const options = { namespace: metadata.namespace, gracePeriodSeconds: 0, preconditions: { uid: metadata.uid } };
    client.delete(r.pods, metadata.name, options).catch(record);
  });
  const stop = new AbortController();
  const running = [volumes.start(stop.signal), pods.start(stop.signal), startScheduler(common, stop.signal)];

  async function request<T>(method: string, path: string): Promise<T> {
    const response = await it.request(path, { method });
    if (response.code === 200) return response.json<T>();
    throw new Error(response.text, { cause: new StatusError(response.json()) });
  }

  /** `bytes`: the size of the backup. */
  function sessionFor(bytes: number, hasHistory = true): Session {
    const callAgent = async (path: string) => {
      const [name = '', what] = path.split('/').slice(7);
      if (what === 'stored') return !(await client.get(r.persistentVolumes, name)).metadata.annotations?.[missingFile];
      return what === 'formats' ? { extents: true } : [];
    };
    return {
      client,
      clock: systemClock,
      request: <T>(method: string, path: string) =>
        path.includes('/proxy/')
          ? (callAgent(path) as Promise<T>)
          : request<T>(method, hasHistory ? path : path.replace('/history', '/none')),
      async stream(_, path, body) {
        await (body as Readable).toArray();
        await report(path.split('/')[7]!, { [localSize]: String(bytes), [missingFile]: null });
        return Readable.from([]);
      },
    };
  }

  /** `kontiki restore pvc/NAME`. `at`: a revision. */
  async function restoreDeleted(namespace: string, name: string, at?: string): Promise<RestorationRun> {
    const of = `of=pvc/${name}&namespace=${namespace}`;
    const { revision } = await request<{ revision: number }>('GET', `/kontiki/history/before-deletion?${of}`);
    const path = `/kontiki/history/restoration?${of}&revision=${at ?? revision}&id=${randomUUID()}`;
    return until(async () => {
      const run = await request<RestorationRun>('POST', path);
      return run.state !== 'running' && run;
    });
  }

  return {
    client,
    failures,
    unreported,
    request: it.request,
    sessionFor,
    restoreDeleted,
    async [Symbol.asyncDispose]() {
      stop.abort(new Error('end of test'));
      await Promise.all(running);
      await it.close();
    },
  };
}

export type RestoreStage = Awaited<ReturnType<typeof restoreStage>>;
