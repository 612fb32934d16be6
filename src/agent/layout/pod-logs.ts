/**
 * Container logs under the kubelet's names. All other code reaches them through the symlink
 * `pods/UID/CONTAINER`. The calls are synchronous: each takes less time than a thread hop, and pods wait for them.
 */
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import type { Logger } from '../../lib/logging/logger.ts';
import { removeData, routinely } from '../../lib/removal.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { type ContainerRun, podPaths } from '../pod-facts/record.ts';
import { addLink, namesIn, removeOwnLink, targetOf } from './host-entries.ts';
import { containerLogName, logDirNames, logRootOf, podLogName, podUidIn } from './names.ts';

export interface PodLogsOptions {
  dataDir: string;
  /** The host's /var/log. Undefined: nothing is linked there. */
  hostDir: string | undefined;
  /** The host's directory cannot be written. Pods and their logs do not depend on it. */
  onHostError(error: unknown): void;
  logger: Logger;
}

export class PodLogs {
  readonly #options: PodLogsOptions;
  readonly #root: string;

  constructor(options: PodLogsOptions) {
    this.#options = options;
    this.#root = logRootOf(options.dataDir);
  }

  prepare(): void {
    for (const name of logDirNames) {
      mkdirSync(join(this.#root, name), { recursive: true, mode: 0o755 });
      this.#onHost((dir) => mkdirSync(join(dir, name), { recursive: true, mode: 0o755 }));
    }
  }

  /** Creates a container's directory. */
  addContainer(pod: Pod, container: string): void {
    const ofPod = join('pods', podLogName(pod));
    const dir = join(this.#root, ofPod, container);
    const link = join(podPaths(this.#options.dataDir, pod.metadata.uid!).dir, container);

    mkdirSync(dir, { recursive: true, mode: 0o755 });
    addLink(relative(dirname(link), dir), link);
    this.#onHost((host) => addLink(dirname(dir), join(host, ofPod)));
  }

  /** Links the log of a run into `containers`. Call once the file exists: some shippers do not retry a dangling link. */
  addRun(pod: Pod, container: string, { id, attempt }: Pick<ContainerRun, 'id' | 'attempt'>): void {
    const file = join('pods', podLogName(pod), container, `${attempt}.log`);
    const link = join('containers', containerLogName(pod, container, id));
    if (!existsSync(join(this.#root, file))) return;

    addLink(join('/var/log', file), join(this.#root, link));
    this.#onHost((host) => addLink(join(this.#root, file), join(host, link)));
  }

  /** Removes the links of all runs before this attempt. */
  unlinkRunsBefore(pod: Pod, container: string, attempt: number): void {
    if (attempt <= 0) return;
    const prefix = `/var/log/pods/${podLogName(pod)}/${container}/`;
    this.#unlink((target) => target.startsWith(prefix) && Number.parseInt(target.slice(prefix.length), 10) < attempt);
  }

  /** The pods that have logs. */
  podUids(): string[] {
    return namesIn(join(this.#root, 'pods')).flatMap((name) => podUidIn(name) ?? []);
  }

  /** Only for a deleted pod. */
  async remove(podUid: string): Promise<void> {
    const { dataDir, logger } = this.#options;
    const name = namesIn(join(this.#root, 'pods')).find((each) => podUidIn(each) === podUid);
    if (!name) return;

    this.#unlink((target) => target.startsWith(`/var/log/pods/${name}/`));
    this.#onHost((host) => removeOwnLink(dataDir, join(host, 'pods', name)));
    const reason = { type: 'object-deleted', kind: 'Pod', name: podUid } as const;
    await removeData(join(this.#root, 'pods', name), { reason, logger: routinely(logger) });
  }

  #unlink(matches: (target: string) => boolean): void {
    for (const name of namesIn(join(this.#root, 'containers'))) {
      const link = join(this.#root, 'containers', name);
      if (!matches(targetOf(link) ?? '')) continue;
      this.#onHost((host) => removeOwnLink(this.#options.dataDir, join(host, 'containers', name)));
      rmSync(link, { force: true });
    }
  }

  #onHost(change: (hostDir: string) => unknown): void {
    const { hostDir, onHostError } = this.#options;
    try {
      if (hostDir) change(hostDir);
    } catch (error) {
      onHostError(error);
    }
  }
}
