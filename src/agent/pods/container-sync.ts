/** Brings a pod's containers in line with its spec: plans which of them start or stop now, and carries that out. */

import type { Clock } from '../../lib/time/clock.ts';
import { noLease } from '../fencing/lease-gate.ts';
import { type PodPlan, planPod, staysExited, withoutStarts } from '../pod-facts/plan.ts';
import type { PodContext } from '../pod-facts/pod-context.ts';
import { blocked } from './admission/unsupported.ts';
import type { ContainerRuns } from './container-runs.ts';
import { podLabel } from './containers/container-launch.ts';
import type { Evictor } from './eviction.ts';
import type { PodSetup } from './pod-setup.ts';
import type { RecordCheck } from './record-check.ts';

export interface SyncParts {
  clock: Clock;
  /** True once the node is shutting down: nothing starts any more. */
  switchedOff: () => boolean;
}

export interface ContainerSyncOptions {
  context: PodContext;
  parts: SyncParts;
  setup: PodSetup;
  runs: ContainerRuns;
  evictor: Evictor;
}

export class ContainerSync {
  readonly #options: ContainerSyncOptions;

  constructor(options: ContainerSyncOptions) {
    this.#options = options;
  }

  /** What the spec requests, without the starts that are not allowed now. */
  plan(recordCheck: RecordCheck): PodPlan {
    const { context, parts, setup, runs } = this.#options;
    const { record } = context;
    const pod = context.pod();

    const plan = planPod(pod.spec!, {
      record,
      podLabel: podLabel(pod),
      nowMs: parts.clock.wallMs(),
      started: (name) => runs.probes.started(name),
      staysExited: (name) => staysExited(pod, name, record.containers[name]?.current),
    });

    if (blocked(pod.spec!)) withoutStarts(plan, { reason: 'Blocked' });
    if (!setup.fence.mayStart) withoutStarts(plan, noLease);
    // While the node was off, the pod may have been deleted and replaced. Its record may also have lost its end.
    if (!setup.ready && recordCheck !== 'passed') withoutStarts(plan, { reason: 'ContainerCreating' });
    if (parts.switchedOff()) withoutStarts(plan, { reason: 'NodeShutdown', message: 'node is shutting down' });
    return plan;
  }

  /** Returns whether it has changed anything, in which case the pod needs a new plan at once. */
  async apply(plan: PodPlan, objectsChanged: boolean, signal: AbortSignal): Promise<boolean> {
    const { context, parts, setup, runs, evictor } = this.#options;
    context.publish();

    if (runs.due(plan)) {
      if (context.record.hadSandbox) await setup.check();
      if (!setup.ready && (await runs.startOver())) return true;
      await this.#prepare(plan, signal);
    } else if (setup.ready && (objectsChanged || parts.clock.wallMs() >= setup.renewAtMs)) {
      await setup.refresh(signal);
    }
    if (setup.ready) evictor.start();

    const hasActed = await runs.act(plan, signal);
    context.publish();
    return hasActed;
  }

  /** Mounting roots does not depend on the setup. Errors are reported when a root is used. */
  async #prepare(plan: PodPlan, signal: AbortSignal): Promise<void> {
    const { setup, runs } = this.#options;
    const roots = runs.mountRoots(plan);
    try {
      await setup.prepare(signal);
    } finally {
      await roots;
    }
  }
}
