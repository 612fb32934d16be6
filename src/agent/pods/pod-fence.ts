/** The fencing of one pod: whether it needs the node's lease, its entry for the lease guard, and the end of its exemption. */
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Client } from '../../machinery/client/client.ts';
import {
  exemptionOf,
  exemptionPatch,
  isExempt,
  mayRunUnfenced,
  needsLease,
  ownPolicyOf,
} from '../../machinery/pods/lease-loss.ts';
import { pods } from '../../machinery/resources.ts';
import { ifFound, isReason } from '../../machinery/status.ts';
import type { Pod } from '../../machinery/types.ts';
import type { LeaseGuard } from '../host/lease-guard.ts';
import type { Mirrors } from '../mirror/mirrors.ts';
import type { PodContext } from '../pod-facts/pod-context.ts';
import type { DriverVolumes } from '../volumes/csi/driver-volumes.ts';
import type { LeaseGate } from './lease-gate.ts';

const confirmRetryMs = 1_000;

export interface FenceParts {
  client: Client;
  clock: Clock;
  logger: Logger;
  mirrors?: Pick<Mirrors, 'isNeededBy'>;
  driverVolumes: Pick<DriverVolumes, 'hasAttached'>;
  /** Undefined on a node without a lease. */
  leaseGuard: LeaseGuard | undefined;
  gate: LeaseGate;
}

const policyOf = (pod: Pod) => `${ownPolicyOf(pod)} ${exemptionOf(pod)} ${needsLease(pod)}`;

export class PodFence {
  readonly #context: PodContext;
  readonly #parts: FenceParts;
  readonly #cgroupDir: () => Promise<string>;
  /** The policy that the lease guard and the pod's record have. Undefined: unknown. */
  #applied: string | undefined;
  /** Whether this agent has last applied an exemption. */
  #wasExempt = false;
  #isConfirming = false;

  constructor(context: PodContext, parts: FenceParts, cgroupDir: () => Promise<string>) {
    this.#context = context;
    this.#parts = parts;
    this.#cgroupDir = cgroupDir;
    // An earlier agent may have recorded an exemption without applying it.
    this.#applied = mayRunUnfenced(context.pod()) ? undefined : policyOf(context.pod());
  }

  /** A node that is back may see a revocation before it has a lease. Nothing counts on fencing yet, so the pod keeps running. */
  get #isRevocationPending(): boolean {
    return this.#wasExempt && exemptionOf(this.#context.pod()) === 'Revoked';
  }

  get #needsLease(): boolean {
    if (this.#isRevocationPending) return false;
    const { driverVolumes, mirrors } = this.#parts;
    const pod = this.#context.pod();
    return needsLease(pod, driverVolumes.hasAttached(this.#context.uid) || mirrors?.isNeededBy(pod) === true);
  }

  get mustStop(): boolean {
    return this.#parts.gate.over && this.#needsLease;
  }

  get mayStart(): boolean {
    return this.#parts.gate.held || !this.#needsLease;
  }

  /** Whether the containers just killed were stopped for loss of the lease, by this agent or without it. */
  async wasStopped(): Promise<boolean> {
    return this.mustStop || (this.#needsLease && (await this.#parts.leaseGuard?.hasStopped(this.#context.uid)) === true);
  }

  /** Updates the pod's entry for the lease guard. Must be called before any of the pod's processes run. */
  sync(cgroupDir: string): void {
    const { leaseGuard } = this.#parts;
    const { uid } = this.#context;
    if (this.#needsLease) leaseGuard?.guard(uid, cgroupDir);
    else leaseGuard?.release(uid);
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
