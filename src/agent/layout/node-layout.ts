/** Keeps what add-ons see of a pod in step with it. A pod never fails to start because of that: such errors are logged. */
import { existsSync } from 'node:fs';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { listPods, readRecord } from '../pod-facts/linux/record-files.ts';
import { type ContainerRun, type PodRecord, podPaths } from '../pod-facts/record.ts';
import { NamedNamespaces, targetOf } from './host-entries.ts';
import { LogMounts } from './log-mounts.ts';
import { type HostDirs, standardHostDirs } from './names.ts';
import { NamespaceUids } from './namespace-uids.ts';
import { PodLogs } from './pod-logs.ts';
import { RetainedLogs, type RetainedLogsOptions } from './retained-logs.ts';
import { VolumeViews, type VolumeViewsOptions } from './volume-views.ts';

const syncIntervalMs = 30_000;

export interface NodeLayoutOptions extends VolumeViewsOptions, RetainedLogsOptions {
  /** Undefined: nothing is created outside the data directory. */
  hostDirs: HostDirs | undefined;
  warnNode(reason: string, message: string): void;
}

export class NodeLayout {
  readonly logMounts: LogMounts;
  readonly retainedLogs: RetainedLogs;
  readonly namespaceUids: NamespaceUids;
  readonly #options: NodeLayoutOptions;
  readonly #logs: PodLogs;
  readonly #volumes: VolumeViews;
  readonly #networks: NamedNamespaces | undefined;
  readonly #task: RepeatingTask;
  #hasWarned = false;

  constructor(options: NodeLayoutOptions) {
    const { dataDir, hostDirs, executor, clock, logger } = options;
    this.#options = options;

    this.logMounts = new LogMounts(dataDir, (hostDirs ?? standardHostDirs).logs);
    this.retainedLogs = new RetainedLogs(options);
    this.#logs = new PodLogs({ dataDir, logger, hostDir: hostDirs?.logs, onHostError: (error) => this.#warnOfHost(error) });
    this.#volumes = new VolumeViews(options);
    this.#networks = hostDirs && new NamedNamespaces(dataDir, hostDirs.netns, executor);
    this.namespaceUids = new NamespaceUids(options);

    this.#task = new RepeatingTask({
      health: new LoopHealth('/var/lib/kubelet and pod logs', logger),
      clock,
      intervalMs: syncIntervalMs,
      run: async () => void (await Promise.all([this.#volumes.sync(), this.namespaceUids.sync(), this.retainedLogs.expire()])),
      onError: (error) => logger.warn({ error }, 'failed to delete the expired logs of deleted pods; retrying'),
    });
  }

  /** Call before any pod worker runs. */
  async start(): Promise<void> {
    await this.#try('create the log directories', () => this.#logs.prepare());
    await this.#try('remove the logs and namespace names of pods that are gone', () => this.#removeLeftovers());
    this.#task.start();
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** For a pod of an earlier agent. Does not wait for the API. */
  async adopt(record: PodRecord, { hasSandbox }: { hasSandbox: boolean }): Promise<void> {
    const { pod, containers } = record;
    for (const [container, { last, current }] of Object.entries(containers)) {
      await this.addContainer(record, container);
      for (const run of [last, current]) if (run && run.state !== 'creating') await this.addRun(pod, container, run);
    }

    if (!hasSandbox) return;
    await this.addNetwork(pod);
    void this.#volumes.add(pod);
  }

  /** Returns the pod's file in /run/netns, if this made one. */
  addNetwork(pod: Pod): Promise<string | undefined> {
    const { uid, netns } = podPaths(this.#options.dataDir, pod.metadata.uid!);
    return this.#try("name a pod's network namespace", async () => {
      // Also for a pod on the host network: it may be the add-on that mounts the directory.
      await this.#networks?.prepare();
      // A CRI runtime has its own file there, to which ours is a symlink.
      return pod.spec?.hostNetwork || targetOf(netns) ? undefined : this.#networks?.add(uid, netns);
    });
  }

  addVolumes(pod: Pod): Promise<void> {
    return this.#volumes.add(pod);
  }

  /** Call before each run is created. */
  async addContainer(record: PodRecord, container: string): Promise<void> {
    void this.namespaceUids.add(record);
    await this.#try("create a container's directory in /var/log/pods", () => this.#logs.addContainer(record.pod, container));
  }

  async addRun(pod: Pod, container: string, run: ContainerRun): Promise<void> {
    await this.#try("link a container's log into /var/log/containers", () => {
      this.#logs.addRun(pod, container, run);
      this.#logs.unlinkRunsBefore(pod, container, run.attempt - 1);
    });
  }

  /** Rejects while a view is still mounted. */
  removeVolumes(podUid: string): Promise<void> {
    return this.#volumes.remove(podUid);
  }

  async removeNetwork(podUid: string): Promise<void> {
    await this.#try("remove the name of a pod's network namespace", () => this.#networks?.remove(podUid));
  }

  /** Call for a deleted pod, before its directory is removed. */
  async retireLogs(podUid: string): Promise<void> {
    await this.#try("keep a deleted pod's logs", async () => {
      const namespaceUid = this.namespaceUids.take(podUid);
      const record = await readRecord(podPaths(this.#options.dataDir, podUid).state);
      if (record && namespaceUid) await this.retainedLogs.keep(record, namespaceUid);
    });
    await this.#logs.remove(podUid);
  }

  /** Removes the logs and namespace names that belong to no pod's directory. */
  async #removeLeftovers(): Promise<void> {
    const { dataDir } = this.#options;
    const present = await listPods(dataDir);
    for (const uid of this.#logs.podUids()) if (!present.includes(uid)) await this.#logs.remove(uid);
    await this.#networks?.keepOnly(present.filter((uid) => existsSync(podPaths(dataDir, uid).netns)));
  }

  async #try<T>(what: string, step: () => T | Promise<T>): Promise<T | undefined> {
    try {
      return await step();
    } catch (error) {
      this.#options.logger.warn({ error, code: 'LayoutIncomplete' }, `failed to ${what}`);
      return undefined;
    }
  }

  #warnOfHost(error: unknown): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const fix = 'Log shippers must mount /var/log/pods and /var/log/containers instead of /var/log';
    this.#options.warnNode('HostLogsNotWritable', `Failed to write to /var/log: ${errorMessage(error)}. ${fix}`);
  }
}
