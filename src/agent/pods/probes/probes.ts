/**
 * The probes of a pod's running containers: startup first, then readiness and liveness, each with Kubernetes' delays, periods and
 * thresholds. The worker reads `ready` and `started`, and is notified when they change or a container must be restarted.
 */

import type { Executor } from '../../../host/executor.ts';
import { succeeds, waitAtMost } from '../../../lib/async/promises.ts';
import { Semaphore } from '../../../lib/async/semaphore.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { delay } from '../../../lib/time/clock.ts';
import type { Finding } from '../../../machinery/diagnosis/findings.ts';
import type { Container, Pod, Probe, Service } from '../../../machinery/kinds/types.ts';
import { uptimeMsMin } from '../../../machinery/network/compose-services.ts';
import type { PodEvents } from '../../../machinery/pods/pod-events.ts';
import { AgentError } from '../../errors.ts';
import type { ProbeResult } from '../../pod-facts/probe-counts.ts';
import { countProbe, countReadinessLoss } from '../../pod-facts/probe-counts.ts';
import type { ContainerRun, PodPaths, RunOf } from '../../pod-facts/record.ts';
import type { EnvSources } from '../../runtime/env.ts';
import { fieldPathOf } from '../containers/container-launch.ts';
import type { HookParts } from './hooks.ts';
import { type NetworkChecks, portNumber, portProblem } from './network-checks.ts';
import { probeCommand } from './probe-command.ts';
import { ProbeSchedule } from './probe-schedule.ts';

export interface ProbeParts extends HookParts, NetworkChecks {
  executor: Executor;
  events: PodEvents;
  logger: Logger;
  composeServicesOf(pod: Pod): Service[];
  /** Keeps evidence for `kontiki why`. */
  rememberListeners?(run: ContainerRun): Promise<void>;
}

export interface PodProbesOptions {
  parts: ProbeParts;
  paths: PodPaths;
  /** The pod's IP address, once it has one. */
  address: () => string | undefined;
  secret?: EnvSources['secret'];
  /** The record of the run has changed. */
  onChange: () => void;
  /** The container failed its liveness or startup probe. */
  onUnhealthy: (container: Container, run: ContainerRun, probe: Probe, event: Unhealthy) => void;
}

type Kind = 'Startup' | 'Readiness' | 'Liveness';
const kinds = { Startup: 'startup', Readiness: 'readiness', Liveness: 'liveness' } as const;

/** The event that explains why the container is stopped. */
interface Unhealthy {
  message: string;
  finding: Finding;
}

interface Probed {
  run: ContainerRun;
  ready: boolean;
  started: boolean;
  all: AbortController;
  liveness: AbortController;
}

/** The limit on concurrent exec probes per node, since each starts a process in a container. */
const execAtOnceMax = 8;
/** A longer probe continues without its slot, so that probes on a hung mount do not starve those of other pods. */
const execSlotMs = 2_000;
const execSlots = new Semaphore(execAtOnceMax);

export class PodProbes {
  readonly #options: PodProbesOptions;
  readonly #probed = new Map<string, Probed>();

  constructor(options: PodProbesOptions) {
    this.#options = options;
  }

  ready(container: string): boolean {
    return this.#probed.get(container)?.ready ?? false;
  }

  started(container: string): boolean {
    return this.#probed.get(container)?.started ?? false;
  }

  hasBegun(run: ContainerRun): boolean {
    return [...this.#probed.values()].some((probed) => probed.run === run);
  }

  /** Called when the container runs. An adopted container that was ready stays ready until its probe fails. */
  begin(pod: Pod, container: Container, run: ContainerRun, { adopted }: { adopted: boolean }): void {
    this.end(container.name);
    const { startupProbe, readinessProbe } = container;
    const before = adopted ? run.probed : undefined;
    const probed: Probed = {
      run,
      started: !startupProbe || before?.started === true,
      ready: (!startupProbe && !readinessProbe && this.#missingUptimeMs(pod, run) === 0) || before?.ready === true,
      all: new AbortController(),
      liveness: new AbortController(),
    };
    this.#probed.set(container.name, probed);
    void this.#runProbes(pod, container, probed).catch((error: unknown) => {
      if (!probed.all.signal.aborted)
        this.#options.parts.logger.error({ error, container: container.name }, 'probe worker failed');
    });
  }

  end(container: string): void {
    const probed = this.#probed.get(container);
    this.#probed.delete(container);
    probed?.all.abort(new Error('the container exited'));
  }

  /** A terminating pod does not restart containers, but its readiness still counts. */
  stopLiveness(): void {
    for (const { liveness } of this.#probed.values()) liveness.abort(new Error('the pod is being deleted'));
  }

  stopAll(): void {
    for (const name of [...this.#probed.keys()]) this.end(name);
  }

  async #runProbes(pod: Pod, container: Container, probed: Probed): Promise<void> {
    const { startupProbe, readinessProbe, livenessProbe } = container;
    const signal = probed.all.signal;
    const whileItStays = AbortSignal.any([signal, probed.liveness.signal]);
    if (startupProbe && !probed.started) {
      const passed = await this.#startup(pod, container, startupProbe, probed, whileItStays).catch((error: unknown) => {
        endedBy(error, whileItStays);
        return false;
      });
      if (!passed) return;
      probed.started = true;
      if (!readinessProbe) probed.ready = true;
      this.#changed(probed);
    }
    const loops: Promise<void>[] = [];
    if (readinessProbe) loops.push(this.#readiness(pod, container, readinessProbe, probed));
    else if (!probed.ready) loops.push(this.#awaitUptime(pod, probed));
    if (livenessProbe) loops.push(this.#liveness(pod, container, livenessProbe, probed, whileItStays));
    await Promise.all(loops.map((loop) => loop.catch((error: unknown) => endedBy(error, whileItStays))));
  }

  /** A Compose container without a health check must stay up briefly. */
  #missingUptimeMs(pod: Pod, { startedAtMs }: ContainerRun): number {
    const { parts } = this.#options;
    if (parts.composeServicesOf(pod).length === 0) return 0;

    const uptimeMs = Math.max(0, parts.clock.wallMs() - startedAtMs);
    return Math.max(0, uptimeMsMin - uptimeMs);
  }

  async #awaitUptime(pod: Pod, probed: Probed): Promise<void> {
    await delay(this.#options.parts.clock, this.#missingUptimeMs(pod, probed.run), probed.all.signal);
    probed.ready = true;
    this.#changed(probed);
  }

  #changed({ ready, started, ...probed }: Probed): void {
    const run: RunOf<'pods/probes/probes.ts'> = probed.run;
    run.probed = { ready, started };
    this.#options.onChange();
  }

  async #startup(pod: Pod, container: Container, probe: Probe, probed: Probed, signal: AbortSignal): Promise<boolean> {
    let failures = 0;
    for await (const ok of this.#responses('Startup', pod, container, probe, probed.run, signal)) {
      if (ok) return true;
      if (++failures >= (probe.failureThreshold ?? 3)) break;
    }
    this.#options.onUnhealthy(container, probed.run, probe, unhealthy(pod, container, 'startup'));
    return false;
  }

  async #readiness(pod: Pod, container: Container, probe: Probe, probed: Probed): Promise<void> {
    let successes = 0;
    let failures = 0;
    for await (const ok of this.#responses('Readiness', pod, container, probe, probed.run, probed.all.signal)) {
      successes = ok ? successes + 1 : 0;
      failures = ok ? 0 : failures + 1;
      const ready = ok
        ? probed.ready || successes >= (probe.successThreshold ?? 1)
        : probed.ready && failures < (probe.failureThreshold ?? 3);
      if (ready === probed.ready) continue;
      if (!ready) countReadinessLoss(probed.run);
      probed.ready = ready;
      this.#changed(probed);
    }
  }

  async #liveness(pod: Pod, container: Container, probe: Probe, probed: Probed, signal: AbortSignal): Promise<void> {
    let failures = 0;
    for await (const ok of this.#responses('Liveness', pod, container, probe, probed.run, signal)) {
      failures = ok ? 0 : failures + 1;
      if (failures >= (probe.failureThreshold ?? 3)) break;
    }
    this.#options.onUnhealthy(container, probed.run, probe, unhealthy(pod, container, 'liveness'));
  }

  /** Runs a probe periodically after its initial delay, and yields the results of those that could run. */
  async *#responses(
    kind: Kind,
    pod: Pod,
    container: Container,
    probe: Probe,
    run: ContainerRun,
    signal: AbortSignal,
  ): AsyncGenerator<boolean, never> {
    const { clock } = this.#options.parts;
    const sinceStartMs = Math.max(0, clock.wallMs() - run.startedAtMs);
    const untilFirstMs = (probe.initialDelaySeconds ?? 0) * 1_000 - sinceStartMs;
    const firstMs = clock.monotonicMs() + untilFirstMs;
    await delay(clock, Math.max(0, untilFirstMs), signal);

    const awaitsReadiness = kind === 'Readiness' && !this.ready(container.name);
    using schedule = new ProbeSchedule(clock, firstMs, (probe.periodSeconds ?? 10) * 1_000, { awaitsReadiness });
    for (;;) {
      const beganMs = clock.monotonicMs();
      const result = await this.#try(container, probe, run, signal);
      if (!result.ok && kind !== 'Readiness') await this.#rememberListeners(run);
      // A container that ends during a probe has not failed it.
      signal.throwIfAborted();
      countProbe(this.#options.paths, container.name, kind, result);
      if (result.ok || !schedule.isExtra) this.#report(kind, pod, container, result);
      if (!result.unknown) yield result.ok;
      await delay(clock, schedule.waitMs(beganMs, clock.monotonicMs(), result.ok), signal);
    }
  }

  async #rememberListeners(run: ContainerRun): Promise<void> {
    const { parts } = this.#options;
    // The probe must count even without this evidence.
    await parts
      .rememberListeners?.(run)
      .catch((error: unknown) => parts.logger.debug({ error }, 'failed to read listening sockets'));
  }

  #report(kind: Kind, pod: Pod, container: Container, { ok, unknown, message }: ProbeResult): void {
    if (ok && !message) return;
    const reason = ok ? 'ProbeWarning' : 'Unhealthy';
    const what = ok ? 'warning' : unknown ? 'errored and resulted in unknown state' : 'failed';
    const { events } = this.#options.parts;
    const { name } = container;
    const finding = { type: 'probe-failed', probe: kinds[kind], container: name, answer: message } as const;
    events.record(pod, 'Warning', reason, `${kind} probe ${what}: ${message}`, fieldPathOf(pod, name), ok ? undefined : finding);
  }

  async #try(container: Container, probe: Probe, run: ContainerRun, signal: AbortSignal): Promise<ProbeResult> {
    const { parts, paths, address } = this.#options;
    const timeoutMs = (probe.timeoutSeconds ?? 1) * 1_000;
    const problem = portProblem(((probe.httpGet ?? probe.tcpSocket)?.port ?? 1) as string | number, container);
    if (problem) return { ok: false, unknown: true, message: problem };
    if (probe.httpGet) return parts.httpProbe(probe.httpGet, container, address(), timeoutMs, signal);
    if (probe.tcpSocket) {
      const { host, port } = probe.tcpSocket;
      return parts.tcpProbe(host || address(), portNumber(port as string | number, container), timeoutMs, signal);
    }
    if (probe.grpc) {
      const { port, service } = probe.grpc;
      return parts.grpcProbe({ host: address(), port, service: service ?? '' }, timeoutMs, signal);
    }
    if (!probe.exec) return { ok: false, message: 'this probe type is not supported' };
    const target = { id: run.id, bundle: paths.bundle(container.name, run.attempt) };
    let command: string[];
    try {
      command = probeCommand(probe.exec.command ?? [], container, this.#options.secret);
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      return { ok: false, unknown: true, message: error.message };
    }
    const { running } = await execSlots.run(signal, async () => {
      const running = parts.runtime.exec(target, command, { timeoutMs, signal });
      await waitAtMost(parts.clock, execSlotMs, succeeds(running));
      return { running };
    });
    const outcome = await running;
    const ok = outcome.exitCode === 0;
    return { ok, message: ok ? '' : outcome.output.trim(), ...(outcome.ran ? {} : { unknown: true }) };
  }
}

function unhealthy({ spec }: Pod, { name }: Container, probe: 'startup' | 'liveness'): Unhealthy {
  const isInit = spec?.initContainers?.some((init) => init.name === name);
  const message = isInit
    ? `Init container ${name} failed ${probe} probe`
    : `Container ${name} failed ${probe} probe, will be restarted`;
  return { message, finding: { type: 'probe-gave-up', probe, container: name } };
}

/** The loops end when the container or its liveness probes do. */
function endedBy(error: unknown, signal: AbortSignal): void {
  if (!signal.aborted) throw error;
}
