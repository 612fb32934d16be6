/** The containers of a pod: starts, observes, probes and stops their runs. */

import { standInReader } from '../../images/index.ts';
import { allOrFirstError } from '../../lib/async/promises.ts';
import type { Finding } from '../../machinery/diagnosis/findings.ts';
import type { Container, Probe } from '../../machinery/kinds/types.ts';
import { restartPolicyOf } from '../../machinery/pods/after-exit.ts';
import { isOfComposeService } from '../../machinery/pods/compose-kept-files.ts';
import type { PodObjects } from '../pod-facts/objects.ts';
import { type PodPlan, staysExited } from '../pod-facts/plan.ts';
import { containersOf, ephemeralOf, type PodContext } from '../pod-facts/pod-context.ts';
import { type ContainerRun, containerId, leaseLostExit, type RecordOf, type RunOf, restartingAll } from '../pod-facts/record.ts';
import { hasUserNamespace } from '../pod-facts/user-namespaces.ts';
import { fieldPathOf, type LaunchParts, launchContainer, noteEnd, noteStart, releaseRun } from './containers/container-launch.ts';
import { ContainerWaiting } from './containers/container-waiting.ts';
import { ImagePuller, pullPolicyOf, type Standby } from './containers/image-puller.ts';
import { StartWaits } from './containers/start-waits.ts';
import type { PodSetup } from './pod-setup.ts';
import { runPostStart } from './probes/hooks.ts';
import { PodProbes, type ProbeParts } from './probes/probes.ts';
import { type ObserveParts, RunObserver } from './status/observe.ts';
import { ContainerStopper, type StopParts } from './stop.ts';

type OwnRun = RunOf<'pods/container-runs.ts'>;

export interface RunParts extends LaunchParts, StopParts, ProbeParts, ObserveParts {
  standby?: Standby;
  exits: { on(id: string, listener: () => void): void; off(id: string): void };
  /** Kills the exec processes that an earlier agent left in this bundle. */
  endOrphans(bundle: string): Promise<void>;
}

export interface ContainerRunsOptions {
  context: PodContext;
  parts: RunParts;
  setup: PodSetup;
  objects: PodObjects;
  /** The SIGKILL deadline of the pod (monotonic time); infinite unless it is terminating. */
  killAtMs: () => number;
  /** Cancels waiting; containers keep running. */
  signal: AbortSignal;
}

/** Running containers are checked this often, even without events. */
const pollIntervalMs = 5_000;
const pendingExitMs = 100;
/** 128 + SIGKILL. */
const killedCode = 137;

interface StopRequest {
  /** The caller has recorded the reason. */
  quiet?: boolean;
  /** Overrides the pod's grace period. 0: killed at once, without a stop signal. */
  graceSeconds?: number | undefined;
  /** Each container waits for this between its preStop hook and its stop signal. */
  before?: Promise<unknown>;
}

export class ContainerRuns {
  readonly probes: PodProbes;
  readonly waits: StartWaits;
  readonly #options: ContainerRunsOptions;
  readonly #context: PodContext;
  readonly #parts: RunParts;
  readonly #observer: RunObserver;
  readonly #stopper: ContainerStopper;
  readonly #puller: ImagePuller;
  /** Releases in progress: if two callers notice the end of a run, the second waits for the first. */
  readonly #releases = new Map<string, Promise<void>>();
  /** Probes have results that are not on disk yet. */
  #probed = false;

  constructor(options: ContainerRunsOptions) {
    this.#options = options;
    this.#context = options.context;
    this.#parts = options.parts;
    const { parts } = options;
    const { paths, waker, address, publish } = options.context;
    const { images, standby, events, clock } = parts;
    this.waits = new StartWaits(options.context, parts);
    this.#observer = new RunObserver(parts, paths);
    const readStandIn = standInReader(parts.options.apiSocket);
    this.#puller = new ImagePuller({ images, standby, readStandIn, events, clock, secret: options.objects.secret });
    this.probes = new PodProbes({
      parts,
      paths,
      address,
      secret: options.objects.secret,
      onChange: () => {
        this.#probed = true;
        waker.wake();
        // The worker may be busy for long, pulling another image or terminating the pod.
        publish();
      },
      onUnhealthy: (container, run: OwnRun, { terminationGracePeriodSeconds: graceSeconds }, { message, finding }) => {
        run.unhealthy = true;
        this.#probed = true;
        waker.wake();
        this.restart(container, run, message, { graceSeconds, finding });
      },
    });
    this.#stopper = new ContainerStopper({ parts, paths, waker, address, observe: this.#observe.bind(this) });
  }

  /** Adopts what an earlier agent left running, and removes starts that were interrupted before the process began. */
  async adopt(): Promise<void> {
    const parts = this.#parts;
    const { record, paths, waker } = this.#context;
    const pod = this.#context.pod();
    for (const container of containersOf(pod)) {
      const run = record.containers[container.name]?.current;
      if (run?.state === 'creating') await this.#resume(container, run);
      if (run?.state !== 'running') continue;
      await parts.endOrphans(paths.bundle(container.name, run.attempt));
      parts.exits.on(run.id, () => waker.wake());
      if (!run.inPostStart) this.probes.begin(pod, container, run, { adopted: true });
    }
  }

  /** After an interrupted start, a started process keeps running, since it must not run twice. Anything else is removed. */
  async #resume(container: Container, run: ContainerRun): Promise<void> {
    const parts = this.#parts;
    const { paths, uid, save } = this.#context;
    const started = await parts.runtime.findStarted(uid, run.id, paths.bundle(container.name, run.attempt));
    if (!started) return releaseRun({ parts, paths }, container.name, run);
    noteStart(run, started);
    await save();
  }

  /** Checks all running containers. Returns when to check again (wall time). */
  async observeAll(): Promise<number> {
    const parts = this.#parts;
    const { paths, save } = this.#context;
    if (this.#probed) {
      // Otherwise the next agent would consider serving containers unready.
      this.#probed = false;
      await save();
    }
    const pod = this.#context.pod();
    let pending = false;
    for (const container of containersOf(pod)) {
      const run = this.#current(container);
      if (run?.state === 'exited' && !run.released) await this.#release(container, run);
      if (run?.state !== 'running') continue;
      pending = (await this.#observe(container, run)) || pending;
      await parts.runtime.rotateLog(paths, container.name, run);
      // Whatever the restart policy.
      if (run.state === 'running' && run.wantedImage !== container.image)
        this.replaceRun(container, run, `Container ${container.name} definition changed, will be restarted`);
    }
    return parts.clock.wallMs() + (pending ? pendingExitMs : pollIntervalMs);
  }

  /** True when a planned start is due. */
  due(plan: PodPlan): boolean {
    return plan.starts.some(({ container }) => this.waits.isDue(container));
  }

  /**
   * Ends all runs after the sandbox is lost, as after a reboot, so that the pod starts over with its init containers. False when
   * none ran there.
   */
  async startOver(): Promise<boolean> {
    const parts = this.#parts;
    const { pod, record, save } = this.#context;
    const exited = Object.entries(record.containers).filter(([name, { current }]) => staysExited(pod(), name, current));
    const runs = this.#nonEphemeralRuns().filter((run) => !exited.some(([, { current }]) => current === run));
    if (!runs.some(({ state, former }) => state !== 'creating' && !former)) return false;
    parts.events.record(pod(), 'Normal', 'SandboxChanged', 'Pod sandbox changed, it will be killed and re-created.');
    await this.stopAll({ quiet: true });
    for (const run of runs) run.former = true;
    await save();
    return true;
  }

  /**
   * Restarts all containers in the same sandbox, because the exit of `cause` matched a restart rule. The others are killed
   * without hooks, and completed ones run again. A new agent resumes this from the record.
   */
  async #restartAll(cause: string): Promise<void> {
    const { publish, save } = this.#context;
    const record: RecordOf<'pods/container-runs.ts'> = this.#context.record;
    record.restartsAll = cause;
    await save();
    publish();
    await this.stopAll({ graceSeconds: 0 });
    for (const run of this.#nonEphemeralRuns()) {
      run.former = true;
      run.replaced = true;
      if (run === record.containers[cause]?.current) run.restartedAll = true;
    }
    delete record.restartsAll;
    await save();
  }

  /** The runs of all but ephemeral containers, which never restart. */
  #nonEphemeralRuns(): OwnRun[] {
    const { initContainers = [], containers } = this.#context.pod().spec!;
    return [...initContainers, ...containers].flatMap((container) => this.#current(container) ?? []);
  }

  /**
   * Mounts the roots of planned containers whose images are present. Never rejects: the start mounts a missing root and reports the error.
   */
  async mountRoots(plan: PodPlan): Promise<void> {
    const { record, uid } = this.#context;
    const { images, logger } = this.#parts;
    // The ID range of such a pod is known only once the sandbox exists.
    if (hasUserNamespace(this.#context.pod())) return;
    // Its containers may have their roots already.
    if (isOfComposeService(this.#context.pod())) return;
    const mount = async ({ name, image = '' }: Container, attempt: number) => {
      const found = await images.find(image);
      if (found) await images.mountRoot(containerId(uid, name, attempt), found);
    };
    await Promise.all(
      plan.starts.map(async ({ container: name, attempt }) => {
        const container = containersOf(this.#context.pod()).find((one) => one.name === name)!;
        // An interrupted start is removed first.
        const isCreating = record.containers[name]?.current?.state === 'creating';
        if (isCreating || pullPolicyOf(container.image ?? '', container.imagePullPolicy) === 'Always') return;
        if (!this.waits.isDue(name)) return;
        await mount(container, attempt).catch((error: unknown) =>
          logger.debug({ error, container: name }, "failed to pre-mount a container's root file system"),
        );
      }),
    );
  }

  /** Executes the plan. True when a new plan is needed. */
  async act(plan: PodPlan, signal: AbortSignal): Promise<boolean> {
    if (plan.restartsAll) {
      await this.#restartAll(plan.restartsAll);
      return true;
    }
    if (plan.stops) return this.stopAll({ graceSeconds: this.#context.record.failed?.graceSeconds });
    let acted = false;
    for (const container of containersOf(this.#context.pod())) {
      const run = this.#current(container);
      // Its postStart hook was interrupted, or a step failed between its start and its first probe, as on a full disk.
      if (run?.state !== 'running' || this.probes.hasBegun(run)) continue;
      await this.#started(container, run, signal);
      acted = true;
    }
    for (const { container: name, attempt } of plan.starts) {
      const container = containersOf(this.#context.pod()).find((one) => one.name === name)!;
      if (this.waits.isDue(name)) acted = (await this.#start(container, attempt, signal)) || acted;
    }
    return acted;
  }

  /**
   * Stops all containers concurrently, each with its preStop hook. A sidecar stops after the containers it serves and the later
   * sidecars, or at the deadline. True when something was running.
   */
  async stopAll(request: StopRequest = {}): Promise<boolean> {
    this.probes.stopLiveness();
    const spec = this.#context.pod().spec!;
    const stopOrder = [
      [...spec.containers, ...ephemeralOf(spec)],
      ...(spec.initContainers ?? []).toReversed().map((one) => [one]),
    ];
    const stops: Promise<void>[] = [];
    for (const containers of stopOrder) {
      const before = Promise.allSettled([request.before, ...stops]);
      for (const container of containers) {
        const run = this.#current(container);
        if (run && run.state !== 'exited') stops.push(this.#stop(container, run, { ...request, before }));
      }
    }
    // Wait for all of them, so that nothing continues during a teardown.
    await allOrFirstError(stops);
    return stops.length > 0;
  }

  /** Stops all containers for a node shutdown. They start after the next boot, whatever their exit codes. */
  async stopForNodeShutdown(request: StopRequest): Promise<void> {
    const { record, publish, save } = this.#context;
    const running = Object.values(record.containers).flatMap(({ current }): OwnRun[] =>
      current?.state === 'running' ? [current] : [],
    );
    await this.stopAll(request);
    publish();
    for (const run of running) run.replaced = true;
    await save();
  }

  #current(container: Container): ContainerRun | undefined {
    return this.#context.record.containers[container.name]?.current;
  }

  /** Records the end of a run, once. True while its exit code may still arrive. */
  async #observe(container: Container, run: ContainerRun): Promise<boolean> {
    if (run.state !== 'running') return false;
    const parts = this.#parts;
    const { waker, save } = this.#context;
    const { exit, pending } = await this.#observer.observe(container, run);
    const forLease = exit?.code === killedCode && exit.reason !== 'OOMKilled' && (await this.#options.setup.fence.wasStopped());
    // Another caller may have recorded the end meanwhile.
    if (!exit || (run.state as ContainerRun['state']) === 'exited') return pending;
    const end = forLease ? leaseLostExit(exit) : this.#context.record.restartsAll ? { ...exit, ...restartingAll } : exit;
    noteEnd(run, end);
    parts.exits.off(run.id);
    this.probes.end(container.name);
    waker.wake();
    if (forLease) {
      const pod = this.#context.pod();
      parts.events.record(pod, 'Warning', end.reason, end.message ?? '', fieldPathOf(pod, container.name));
    }
    await save();
    await this.#release(container, run);
    return false;
  }

  /** The end of a run is recorded before its remains are removed, so that they are found again after a crash or failure. */
  async #release(container: Container, run: ContainerRun): Promise<void> {
    const { paths, save } = this.#context;
    const known = this.#releases.get(run.id);
    if (known) return known;
    const release = releaseRun({ parts: this.#parts, paths }, container.name, run)
      .then(save)
      .finally(() => this.#releases.delete(run.id));
    this.#releases.set(run.id, release);
    return release;
  }

  async #start(container: Container, attempt: number, signal: AbortSignal): Promise<boolean> {
    const parts = this.#parts;
    const { record, paths, save } = this.#context;
    const { setup, objects } = this.#options;
    signal.throwIfAborted();
    try {
      this.waits.begin(container.name);
      const { volumes, cgroupParent } = setup;
      const ofPod = { pod: this.#context.pod(), record, paths, volumes, objects, values: this.#context.values(), cgroupParent };
      const mayStart = () => setup.fence.mayStart;
      const awaitClient = () => this.waits.awaitClient(container.name, signal);
      await launchContainer({ ...ofPod, parts, puller: this.#puller, mayStart, awaitClient, save, signal }, container, attempt);
    } catch (error) {
      if (!(error instanceof ContainerWaiting)) throw error;
      this.waits.delay(container.name, error);
      return false;
    }
    this.waits.end(container.name);
    const run = this.#current(container);
    if (run?.state === 'running') await this.#started(container, run, signal);
    else if (run?.exit) this.waits.fail(container, 'RunContainerError', run.exit.message ?? '');
    return true;
  }

  /** Runs the postStart hook. Probes start only after it has finished. */
  async #started(container: Container, run: OwnRun, signal: AbortSignal): Promise<void> {
    const parts = this.#parts;
    const { paths, waker, save, publish } = this.#context;
    const pod = this.#context.pod();
    parts.exits.on(run.id, () => waker.wake());
    if (run.inPostStart) {
      const target = { id: run.id, bundle: paths.bundle(container.name, run.attempt) };
      const failure = await runPostStart(parts, container, { target, address: this.#context.address(), signal });
      if (failure) {
        const fieldPath = fieldPathOf(pod, container.name);
        // The event omits the output, since more people can read events than pods.
        parts.events.record(pod, 'Warning', 'FailedPostStartHook', 'PostStartHook failed', fieldPath);
        parts.events.record(pod, 'Normal', 'Killing', 'FailedPostStartHook', fieldPath);
        await this.#stop(container, run, { quiet: true });
        this.waits.fail(container, 'PostStartHookError', failure);
        return;
      }
      delete run.inPostStart;
      await save();
    }
    if (run.state === 'running') this.probes.begin(pod, container, run, { adopted: false });
    publish();
  }

  /** See ImagePuller. */
  tagDigest(reference: string, signal: AbortSignal): Promise<string> {
    return this.#puller.tagDigest(this.#context.pod(), reference, signal);
  }

  /** Stops the container's run, if any. The next one starts at once, unless the restart policy is Never. */
  replace(name: string, message: string): void {
    const pod = this.#context.pod();
    const container = containersOf(pod).find((one) => one.name === name);
    const run = container && this.#current(container);
    if (!container || run?.state !== 'running') return;
    if (restartPolicyOf(pod.spec!, container) === 'Never') this.restart(container, run, message);
    else this.replaceRun(container, run, message);
  }

  /** Ends the run; the next one starts at once, whatever the restart policy. */
  replaceRun(container: Container, run: OwnRun, message: string): void {
    run.replaced = true;
    this.restart(container, run, message);
  }

  /** Runs in the background; the worker notices the end like any other. `graceSeconds` replaces the pod's grace period. */
  restart(
    container: Container,
    run: ContainerRun,
    message: string,
    { graceSeconds, finding }: { graceSeconds?: Probe['terminationGracePeriodSeconds']; finding?: Finding } = {},
  ): void {
    const parts = this.#parts;
    const pod = this.#context.pod();
    if (this.#stopper.isStopping(run)) return;
    parts.events.record(pod, 'Normal', 'Killing', message, fieldPathOf(pod, container.name), finding);
    const request = { quiet: true, graceSeconds: graceSeconds === undefined ? undefined : Number(graceSeconds) };
    this.#stop(container, run, request).catch((error: unknown) => {
      if (!this.#options.signal.aborted)
        parts.logger.warn({ error, container: container.name }, 'failed to stop a container for its restart');
    });
  }

  /** Stops a container within the pod's grace period, which a deletion can shorten. */
  async #stop(container: Container, run: ContainerRun, request: StopRequest = {}): Promise<void> {
    const parts = this.#parts;
    const { quiet = false, graceSeconds, before } = request;
    const pod = this.#context.pod();
    const graceMs = Number(graceSeconds ?? pod.spec?.terminationGracePeriodSeconds ?? 30) * 1_000;
    const endMs = parts.clock.monotonicMs() + graceMs;
    // While the pod is being deleted, only its own deadline counts: a deletion may allow more time than the spec.
    const killAtMs = () => {
      const podMs = this.#options.killAtMs();
      return podMs === Number.POSITIVE_INFINITY ? endMs : podMs;
    };
    const { signal } = this.#options;
    await this.#stopper.stop(pod, container, run, { killAtMs, quiet, atOnce: graceSeconds === 0, before, signal });
  }
}
