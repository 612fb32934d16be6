/** The fencing of one pod: whether it needs the node's lease, its entry for the lease guard, and the end of its exemption. */

import { assert } from '../../lib/assert.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import {
  exemptionOf,
  exemptionPatch,
  isExempt,
  mayRunUnfenced,
  needsLease,
  ownPolicyOf,
} from '../../machinery/pods/lease-loss.ts';
import { pods } from '../../machinery/resources/resources.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import type { DriverVolumes, HeldLeases, Mirrors } from '../../storage/index.ts';
import type { PodContext } from '../pod-facts/pod-context.ts';
import type { LeaseGate } from './lease-gate.ts';
import type { LeaseGuard } from './linux/lease-guard.ts';

const confirmRetryMs = 1_000;

export interface FenceParts {
  client: Client;
  clock: Clock;
  logger: Logger;
  mirrors?: Pick<Mirrors, 'isNeededBy' | 'leasedFilesOf'>;
  replicaLeases?: Pick<HeldLeases, 'isValid' | 'isLost'>;
  driverVolumes: Pick<DriverVolumes, 'hasAttached' | 'attachedDirsOf'>;
  /** Undefined on a node without a lease. */
  leaseGuard: LeaseGuard | undefined;
  gate: LeaseGate;
}

const policyOf = (pod: Pod) => `${ownPolicyOf(pod)} ${exemptionOf(pod)} ${needsLease(pod)}`;

export class PodFence {
  readonly #context: PodContext;
  readonly #parts: FenceParts;
  readonly #cgroupDir: () => Promise<string>;
  /**
   * The policy that the lease guard and the pod's record have. Undefined: unknown.
   * Invariant: a revocation is confirmed only once it is applied.
   */
  #applied: string | undefined;
  /** Whether this agent has last applied an exemption. */
  #wasExempt = false;
  #isConfirming = false;
  /** The volumes whose replica leases stand in for the node's, as the lease guard has them. */
  #leasedFiles: readonly string[];

  constructor(context: PodContext, parts: FenceParts, cgroupDir: () => Promise<string>) {
    this.#context = context;
    this.#parts = parts;
    this.#cgroupDir = cgroupDir;
    this.#leasedFiles = parts.leaseGuard?.leasedFilesOf(context.uid) ?? [];
    // An earlier agent may have recorded an exemption without applying it. Guard entries that 1.2.0 stored lack the mounts.
    const isInDoubt = mayRunUnfenced(context.pod()) || parts.driverVolumes.hasAttached(context.uid);
    this.#applied = isInDoubt ? undefined : policyOf(context.pod());
  }

  /** A node that is back may see a revocation before it has a lease. Nothing counts on fencing yet, so the pod keeps running. */
  get #isRevocationPending(): boolean {
    return this.#wasExempt && exemptionOf(this.#context.pod()) === 'Revoked';
  }

  get #needsLease(): boolean {
    if (this.#isRevocationPending) return false;
    const { driverVolumes, mirrors } = this.#parts;
    const pod = this.#context.pod();
    // An agent that has started without quorum knows no volumes.
    const isReplicated = this.#leasedFiles.length > 0 || mirrors?.isNeededBy(pod) === true;
    return needsLease(pod, isReplicated || driverVolumes.hasAttached(this.#context.uid));
  }

  get mustStop(): boolean {
    return this.#parts.gate.over && this.#needsLease && !this.#hasLeases((leases, file) => !leases.isLost(file));
  }

  get mayStart(): boolean {
    return this.#parts.gate.held || !this.#needsLease || this.#hasLeases((leases, file) => leases.isValid(file));
  }

  #hasLeases(isHeld: (leases: NonNullable<FenceParts['replicaLeases']>, file: string) => boolean): boolean {
    const { replicaLeases } = this.#parts;
    return (
      replicaLeases !== undefined &&
      this.#leasedFiles.length > 0 &&
      this.#leasedFiles.every((file) => isHeld(replicaLeases, file))
    );
  }

  /** Once the gate has opened, the node's lease suffices again for a pod that was not deleted meanwhile. */
  returnToNodeLease(): void {
    if (this.#parts.gate.held) this.#parts.leaseGuard?.confirm(this.#context.uid);
  }

  /** Whether the containers just killed were stopped for loss of the lease, by this agent or without it. */
  async wasStopped(): Promise<boolean> {
    return this.mustStop || (this.#needsLease && (await this.#parts.leaseGuard?.hasStopped(this.#context.uid)) === true);
  }

  /** Updates the pod's entry for the lease guard. Must be called before any of the pod's processes run. */
  sync(cgroupDir: string): void {
    const { leaseGuard } = this.#parts;
    const { uid } = this.#context;
    if (this.#needsLease) leaseGuard?.guard(uid, cgroupDir, this.#attachedDirs());
    else leaseGuard?.release(uid);

    const files = this.#wantedLeases();
    if (files.join() !== this.#leasedFiles.join()) leaseGuard?.setLeasedFiles(uid, files);
    this.#leasedFiles = files;
  }

  /** Sub-paths and ID-mapped mounts keep a file system mounted too. */
  #attachedDirs(): string[] {
    const { uid, paths } = this.#context;
    const dirs = this.#parts.driverVolumes.attachedDirsOf(uid);
    return dirs.length > 0 ? [...dirs, paths.subPaths, paths.mapped] : [];
  }

  /** Replica leases protect no CSI volume, nor whatever made the pod's author request `Stop`. */
  #wantedLeases(): readonly string[] {
    const { driverVolumes, mirrors } = this.#parts;
    const pod = this.#context.pod();
    if (!this.#needsLease || ownPolicyOf(pod) === 'Stop' || driverVolumes.hasAttached(this.#context.uid)) return [];
    return mirrors?.leasedFilesOf(pod) ?? this.#leasedFiles;
  }

  /** Applies a changed policy, for the lease guard and the next agent too. Only then is a revocation confirmed. */
  async applyPolicy(signal: AbortSignal): Promise<void> {
    const { pod, record, save } = this.#context;
    while (this.#applied !== policyOf(pod())) {
      const cgroupDir = record.hadSandbox ? await this.#cgroupDir() : undefined;
      if (this.#isRevocationPending && !this.#parts.gate.held) return;

      const policy = policyOf(pod());
      this.#wasExempt = isExempt(pod());
      this.#applied = undefined;
      if (cgroupDir) this.sync(cgroupDir);
      await save();
      this.#applied = policy;
    }

    // Without a lease, the leader could count the pod as stopped before it is.
    if (exemptionOf(pod()) === 'Revoked' && this.#parts.gate.held && !this.#isConfirming) void this.#confirm(pod(), signal);
  }

  /** Runs beside the pod's worker, which must not wait for the API. */
  async #confirm(pod: Pod, signal: AbortSignal): Promise<void> {
    const { client, clock, logger } = this.#parts;
    const { name, namespace } = pod.metadata;
    this.#isConfirming = true;
    try {
      // Inside the `try`, since an unhandled error would end the agent, which fences.
      assert(this.#applied === policyOf(pod), 'a revocation is applied before it is confirmed');
      await ifFound(
        client.patch(pods, name, 'merge', exemptionPatch(pod, undefined), { namespace, subresource: 'status', signal }),
      );
    } catch (error) {
      if (signal.aborted) return;
      const level = isReason(error, 'Conflict') ? 'debug' : 'warn';
      logger[level]({ error, pod: `${namespace}/${name}` }, 'failed to confirm that a pod is fenced again; retrying');
      clock.setTimer(confirmRetryMs, () => this.#context.waker.wake());
    } finally {
      this.#isConfirming = false;
    }
    if (this.#context.pod() !== pod) this.#context.waker.wake();
  }
}
