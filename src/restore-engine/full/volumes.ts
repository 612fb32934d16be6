/**
 * Gives the volumes of a restored cluster their data. Each pass starts from what the cluster reports, so a new command continues
 * where another has stopped.
 */

import { errorMessage } from '../../lib/errors.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { nodes, persistentVolumes } from '../../machinery/resources/resources.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';
import { lossOf } from '../../machinery/volumes/lost.ts';
import {
  awaitsRestore,
  formerHandle,
  noData,
  restoredFrom,
  restoreNodeOf,
  restoreOn,
} from '../../machinery/volumes/restoring.ts';
import { backupContent } from '../volume/content.ts';
import { chooseNode } from '../volume/placement.ts';
import { fillLost } from '../volume/transfer.ts';
import { attemptsMax, type RunningRestore } from './context.ts';
import {
  type Content,
  contentOf,
  type ExistingFile,
  filesOf,
  filesOnNode,
  hasFormerHandle,
  reattachment,
  refusalOf,
  type VolumeFacts,
} from './existing-files.ts';
import { hasBackups, type PlannedVolume, titleOf } from './plan.ts';
import { nodeFor, type Placement } from './volume-plan.ts';

export interface VolumeResult {
  claim: string;
  /** The name of its PV, if that is Released: `claim` is then a deleted PVC. */
  released?: string;
  state: 'restored' | 'kept' | 'empty' | 'deleted' | 'no-backup' | 'failed';
  node?: string;
  /** The time of its data, if it was restored. */
  savedAt?: string;
  problem?: string;
  /** Its files on nodes that it does not use. */
  files?: ExistingFile[];
}

const transfersMax = 3;
const retryMs = 5_000;

/** The value of the annotation `restoredFrom`. */
const sourceOf = ({ backup }: PlannedVolume): string => backup?.path ?? noData;

const identityOf = ({ name, claim, isReleased }: PlannedVolume) => ({ claim, ...(isReleased && { released: name }) });

const isLost = (volume: PersistentVolume, { nodes }: Placement): boolean =>
  lossOf(volume, (name) => nodes.includes(name)) !== undefined;

export class VolumeRestore {
  readonly #restore: RunningRestore;
  readonly #results = new Map<PlannedVolume, VolumeResult>();
  readonly #transfers = new Set<PlannedVolume>();
  readonly #failures = new Map<PlannedVolume, { count: number; atMs: number; problem: string }>();
  /** Why the last pass could not check a volume. */
  readonly #obstacles = new Map<PlannedVolume, string>();
  /** By node. */
  readonly #files = new Map<string, ExistingFile[]>();
  /** Of the volumes with backups, once they were checked. */
  readonly #contents = new Map<PlannedVolume, Content | undefined>();

  constructor(restore: RunningRestore) {
    this.#restore = restore;
  }

  get left(): number {
    return this.#restore.plan.volumes.length - this.#results.size;
  }

  get isTransferring(): boolean {
    return this.#transfers.size > 0;
  }

  get results(): VolumeResult[] {
    return this.#restore.plan.volumes.map((planned) => {
      const problem = this.#failures.get(planned)?.problem ?? this.#obstacles.get(planned) ?? 'timed out';
      return this.#results.get(planned) ?? { ...identityOf(planned), state: 'failed', problem };
    });
  }

  async pass(pods: readonly Pod[], isSettled: boolean): Promise<void> {
    const { api, plan, successors } = this.#restore;
    // Chosen before the lists are read, which would be stale for a transfer that ends meanwhile.
    const open = plan.volumes.filter((planned) => !this.#results.has(planned) && !this.#transfers.has(planned));
    if (open.length === 0) return;

    const [volumes, hosts] = await Promise.all([api.client.list(persistentVolumes), api.client.list(nodes)]);
    const byName = new Map(volumes.items.map((volume) => [volume.metadata.name, volume]));
    const formerNodes = plan.nodes.map(({ name }) => name);
    const placement = { nodes: hosts.items.map(({ metadata }) => metadata.name), pods, formerNodes, successors, isSettled };

    const blocks = (planned: PlannedVolume) => (error: unknown) => void this.#obstacles.set(planned, errorMessage(error));

    // A pod's volumes are decided together, so all are checked before any is changed.
    const ready = hosts.items.filter(isReady).map(({ metadata }) => metadata.name);
    const checked = new Map<PlannedVolume, VolumeFacts | undefined>();
    for (const planned of open) {
      const volume = byName.get(planned.name);
      if (!volume || volume.metadata.deletionTimestamp) this.#finish(planned, { state: 'deleted' });
      else checked.set(planned, await this.#check(planned, volume, placement, ready).catch(blocks(planned)));
    }

    for (const [planned, facts] of checked) if (facts) await this.#advance(planned, facts, placement).catch(blocks(planned));
  }

  /** A node that has just joined may not have reported its loss yet, so it is queried. */
  async #check(planned: PlannedVolume, volume: PersistentVolume, placement: Placement, ready: string[]): Promise<VolumeFacts> {
    const { api, choices } = this.#restore;
    const path = `/api/v1/nodes/${localVolumeOf(volume)!.node}/proxy/volumes/${planned.name}/stored`;
    const isStored = !isLost(volume, placement) && (await api.request<boolean>('GET', path));
    if (!hasBackups(planned)) return { volume, isStored, files: [] };

    for (const node of ready) if (!this.#files.has(node)) this.#files.set(node, await filesOnNode(api, node));
    const facts = { volume, isStored, files: this.#filesOf(planned) };
    this.#contents.set(planned, contentOf(planned, facts, choices));
    return facts;
  }

  #filesOf(planned: PlannedVolume): ExistingFile[] {
    return filesOf(planned, [...this.#files.values()].flat());
  }

  async #advance(planned: PlannedVolume, facts: VolumeFacts, placement: Placement): Promise<void> {
    const { volume, isStored } = facts;
    if (hasBackups(planned)) {
      const partners = this.#partnersOf(planned);
      if (partners.some((other) => !this.#contents.has(other))) return;

      const contents = new Map([planned, ...partners].map((each) => [each, this.#contents.get(each)]));
      const problem = refusalOf(planned, facts, contents, this.#restore.choices);
      if (problem) return this.#finish(planned, { state: 'failed', problem });
    }

    if (isStored) return this.#confirm(planned, volume);
    if (this.#contents.get(planned) === 'file') return this.#reattach(planned, volume);
    if (!isLost(volume, placement)) return;
    if (!planned.backup && !planned.isEmpty) return this.#finish(planned, { state: 'no-backup' });
    return this.#fill(planned, volume, placement);
  }

  /** The other volumes of its pod that must be of its moment. */
  #partnersOf(planned: PlannedVolume): PlannedVolume[] {
    const { plan, allowsMixed } = this.#restore;
    if (allowsMixed || !planned.point) return [];

    const ofPod = plan.volumes.filter((other) => other !== planned && other.point?.group === planned.point?.group);
    return ofPod.filter((other) => hasBackups(other) && this.#results.get(other)?.state !== 'deleted');
  }

  async #reattach(planned: PlannedVolume, volume: PersistentVolume): Promise<void> {
    this.#obstacles.set(planned, 'its file is not usable yet: see kontiki why for its PVC');
    if (hasFormerHandle(planned, volume)) return;

    // The API changes the handle only of a volume that waits for its data.
    const waiting = await this.#annotate(volume, { [restoreOn]: '' });
    await this.#restore.api.client.patch(persistentVolumes, planned.name, 'merge', reattachment(planned, waiting));
  }

  async #fill(planned: PlannedVolume, volume: PersistentVolume, placement: Placement): Promise<void> {
    const failure = this.#failures.get(planned);
    if (failure?.count === attemptsMax) {
      await this.#annotate(volume, { [restoreOn]: null, [restoredFrom]: null });
      return this.#finish(planned, { state: 'failed', problem: failure.problem });
    }
    if (failure && this.#restore.api.clock.monotonicMs() < failure.atMs + retryMs) return;

    const node = nodeFor(planned, volume, placement);
    if (node === undefined) {
      if (restoreNodeOf(volume) !== '') await this.#annotate(volume, { [restoreOn]: '' });
    } else if (this.#transfers.size < transfersMax) {
      const fitting = restoreNodeOf(volume) === node ? node : await this.#fittingNode(planned, node);
      const marked = await this.#annotate(volume, { [restoreOn]: fitting, [restoredFrom]: sourceOf(planned) });
      void this.#transfer(planned, marked, fitting);
    }
  }

  /** The scheduler has not chosen, as for a workload that is scaled to zero. */
  async #fittingNode({ claim, isReleased }: PlannedVolume, preferred: string): Promise<string> {
    const { api, progress } = this.#restore;
    const [namespace, name] = claim.split('/');
    // A node that has just joined keeps its volumes, although no pod fits there yet.
    if (isReleased || !namespace || !name || !isReady(await api.client.get(nodes, preferred))) return preferred;

    const { node, warning } = await chooseNode(api, namespace, name, [preferred]);
    if (warning) progress(warning);
    return node;
  }

  async #confirm(planned: PlannedVolume, volume: PersistentVolume): Promise<void> {
    const { node } = localVolumeOf(volume)!;
    if (restoreNodeOf(volume) !== undefined || awaitsRestore(volume))
      await this.#annotate(volume, { [restoreOn]: null, [formerHandle]: null });

    const { backup } = planned;
    if (volume.metadata.annotations?.[restoredFrom] !== sourceOf(planned)) return this.#finish(planned, { state: 'kept', node });
    this.#finish(planned, backup ? { state: 'restored', node, savedAt: backup.savedAt } : { state: 'empty', node });
  }

  /** Never rejects. */
  async #transfer(planned: PlannedVolume, volume: PersistentVolume, node: string): Promise<void> {
    const { api, target, secrets, progress } = this.#restore;
    const { backup } = planned;
    const title = titleOf(planned);
    this.#transfers.add(planned);
    try {
      progress(backup ? `sending ${title} to ${node}` : `creating ${title} on ${node}, empty`);
      await fillLost(api, volume, node, backup ? await backupContent(target, backup.path, secrets) : 'empty');
    } catch (error) {
      const count = (this.#failures.get(planned)?.count ?? 0) + 1;
      this.#failures.set(planned, { count, atMs: this.#restore.api.clock.monotonicMs(), problem: errorMessage(error) });
      progress(`attempt ${count} of ${attemptsMax} for ${title} has failed: ${errorMessage(error)}`);
    } finally {
      this.#transfers.delete(planned);
    }
  }

  #annotate({ metadata: { name, resourceVersion } }: PersistentVolume, annotations: Record<string, string | null>) {
    const patch = { metadata: { resourceVersion, annotations } };
    return this.#restore.api.client.patch<PersistentVolume>(persistentVolumes, name, 'merge', patch);
  }

  #finish(planned: PlannedVolume, result: Omit<VolumeResult, 'claim'>): void {
    const { plan, progress } = this.#restore;
    const files = result.state === 'kept' ? [] : this.#filesOf(planned);
    this.#results.set(planned, { ...identityOf(planned), ...result, ...(files.length > 0 && { files }) });
    progress(`volume ${this.#results.size} of ${plan.volumes.length}, ${titleOf(planned)}: ${result.state}`);
  }
}
