/**
 * Computes the pod's status from the record and the present state. Pure. Phases and conditions follow the Kubernetes pod lifecycle;
 * conditions of other components (PodScheduled, readiness gates) are kept.
 */

import type {
  Container,
  ContainerState,
  ContainerStatus,
  Pod,
  PodCondition,
  PodSpec,
  PodStatus,
} from '../../machinery/kinds/types.ts';
import { mayRestartAll } from '../../machinery/pods/after-exit.ts';
import { qosClassOf } from '../../machinery/pods/qos.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import { hasBegun, isSidecar, type Waiting } from './plan.ts';
import { ephemeralOf } from './pod-context.ts';
import { addressesIn, type ContainerRecord, type ContainerRun, isUp, lostExit, type PodRecord } from './record.ts';
import { type ResizeState, resizeConditions, resizeConditionsOf } from './resize.ts';
import type { ProcessUser } from './user.ts';

export interface StatusInput {
  /** The pod as last seen in the API, or from the record. */
  pod: Pod;
  record: PodRecord;
  /** The node's IP addresses, one per IP family of the cluster. */
  hostIps: readonly string[];
  nowMs: number;
  /** True while the pod's namespaces and network exist. */
  sandboxReady: boolean;
  waiting: Readonly<Record<string, Waiting>>;
  /** Why the node does not start the pod now. */
  blocked?: { reason: string; message: string } | undefined;
  /** Unset when no resize is in progress. */
  resize?: ResizeState;
  /** Whether the container is ready, by its probes. Without probes true once the container runs. */
  ready: (container: string) => boolean;
  deviceHealth?: (container: Container) => NonNullable<ContainerStatus['allocatedResourcesStatus']>;
  started: (container: string) => boolean;
}

/** The reason in DisruptionTarget when the node evicted the pod. */
export const terminationByAgent = 'TerminationByKubelet';

/** The reason of PodScheduled for a pod that was created with a `nodeName`, so that no scheduler has bound it. */
export const nodeNameSet = 'NodeNameSet';

type Phase = 'Pending' | 'Running' | 'Succeeded' | 'Failed';

/** Kubelets sort containers by name, whatever their order in the pod. */
const byName = (a: { name: string }, b: { name: string }) => (a.name < b.name ? -1 : 1);

export function computePodStatus(input: StatusInput): PodStatus {
  const { pod, record } = input;
  const spec = pod.spec!;
  const initContainers = spec.initContainers ?? [];
  const phase = phaseOf(pod, record);
  const initDone = initIncomplete(input).length === 0;
  const statusesOf = (list: Container[], init: boolean) =>
    isRefused(record) ? [] : list.map((container) => containerStatus(container, input, init, initDone));
  const initContainerStatuses = statusesOf(initContainers, true);
  const containerStatuses = statusesOf(spec.containers, false);
  const ephemeralContainerStatuses = ephemeralOf(spec)
    .filter(({ name }) => !(record.failed || record.ended) || record.containers[name]?.current !== undefined)
    .map((container) => ephemeralStatus(container, input));
  const previous = pod.status ?? {};
  const status: PodStatus = {
    ...observed(pod),
    phase,
    conditions: conditions(input, phase, initContainerStatuses, containerStatuses),
    hostIP: input.hostIps[0],
    hostIPs: input.hostIps.map((ip) => ({ ip })),
    startTime: record.startTime,
    qosClass: previous.qosClass ?? qosClassOf(spec),
    ...(containerStatuses.length ? { containerStatuses: containerStatuses.toSorted(byName) } : {}),
    ...(spec.resources && !isRefused(record) ? { resources: spec.resources } : {}),
    ...(spec.resources?.requests && !isRefused(record) ? { allocatedResources: spec.resources.requests } : {}),
  };
  if (initContainerStatuses.length) status.initContainerStatuses = initContainerStatuses;
  if (ephemeralContainerStatuses.length) status.ephemeralContainerStatuses = ephemeralContainerStatuses;
  const why = record.ended ? record.failed : input.blocked;
  if (why) {
    status.reason = why.reason;
    status.message = why.message;
  }
  const ips = spec.hostNetwork ? (record.hadSandbox ? input.hostIps : []) : addressesIn(record);
  if (ips[0]) {
    status.podIP = ips[0];
    status.podIPs = ips.map((ip) => ({ ip }));
  }
  if (previous.nominatedNodeName) status.nominatedNodeName = previous.nominatedNodeName;
  return status;
}

/** The status of a rejected pod contains only the reason. */
const isRefused = ({ failed, hadSandbox }: PodRecord) => failed !== undefined && !failed.disruption && !hadSandbox;

export function hasFinalPhase({ status }: Pod): boolean {
  return status?.phase === 'Succeeded' || status?.phase === 'Failed';
}

/** Whether the pod's containers have just started for the first time. */
export const hasJustStarted = (now: PodStatus, before: PodStatus | undefined): boolean =>
  now.phase === 'Running' &&
  before?.phase !== 'Running' &&
  now.containerStatuses?.every(({ restartCount }) => restartCount === 0) === true;

/** A container that is being replaced because the pod's spec changed: it is unready only for a moment. */
export function isReplacing({ containers, ended }: PodRecord): boolean {
  const isReplaced = ({ current, last }: ContainerRecord) => {
    const run = current?.state === 'creating' ? last : current;
    return run?.state === 'exited' && run.replaced === true && !run.former;
  };
  return !ended && Object.values(containers).some(isReplaced);
}

/** The phase. Succeeded or Failed is reported only when nothing runs any more, because a replacement may start then. */
export function phaseOf(pod: Pod, record: PodRecord): Phase {
  const states = pod.spec!.containers.map(({ name }): ContainerRecord => record.containers[name] ?? {});
  if (record.ended) {
    return !record.failed && states.every(({ current }) => current?.exit?.code === 0) ? 'Succeeded' : 'Failed';
  }
  const neverRan = ({ current, last }: ContainerRecord) => !last && (!current || (current.state !== 'exited' && !isUp(current)));
  return states.some(neverRan) || isInitializing(pod.spec!, record) ? 'Pending' : 'Running';
}

/** Whether an init container runs, for the first time or because the pod starts over. */
function isInitializing(spec: PodSpec, record: PodRecord): boolean {
  const inits = spec.initContainers?.filter((container) => !isSidecar(container)) ?? [];
  return !hasBegun(spec, record) && inits.some(({ name }) => record.containers[name]?.current?.state === 'running');
}

export function containerIdShown({ runtime = 'kontiki', id }: ContainerRun): string {
  return `${runtime}://${id}`;
}

function containerStatus(container: Container, input: StatusInput, init: boolean, initDone: boolean): ContainerStatus {
  const { name } = container;
  const state = input.record.containers[name] ?? {};
  const run = state.current;
  const running = run !== undefined && isUp(run);
  const waiting = input.waiting[name];
  // While an ended run waits for its next attempt, it appears in lastState, as with CrashLoopBackOff.
  const shown: ContainerState = running
    ? { running: { startedAt: timestamp(run.startedAtMs) } }
    : input.record.ended && !run && !state.last
      ? neverRan(init || !initDone)
      : waiting
        ? { waiting: { ...waiting } }
        : run?.state === 'exited' && !run.former
          ? { terminated: terminated(run, input.pod) }
          : { waiting: { reason: defaultWaiting(input, init, initDone) } };
  const before = shown.terminated || running || run?.state !== 'exited' ? state.last : run;
  const newest = run ?? state.last;
  const completed = shown.terminated?.exitCode === 0;
  const devices = init || !container.resources?.claims ? [] : (input.deviceHealth?.(container) ?? []);
  return {
    name,
    state: shown,
    lastState: before?.exit ? { terminated: terminated(before, input.pod) } : {},
    ready: init && !isSidecar(container) ? completed : running && input.ready(name),
    restartCount: run?.attempt ?? 0,
    image: newest?.image ?? container.image ?? '',
    imageID: newest?.imageId ?? '',
    ...(newest ? { containerID: containerIdShown(newest), ...mountsShown(container) } : {}),
    started: init && !isSidecar(container) ? running : running && input.started(name),
    ...(container.resources?.requests ? { allocatedResources: container.resources.requests } : {}),
    resources: (running ? run.resources : undefined) ?? container.resources ?? {},
    ...(devices.length > 0 ? { allocatedResourcesStatus: devices } : {}),
    ...(newest?.user ? { user: { linux: userShown(newest.user) } } : {}),
  };
}

/** The state of containers that never ran in a pod that has ended. If init containers failed, they show the reason. */
function neverRan(isUnprepared: boolean): ContainerState {
  if (isUnprepared) return { waiting: { reason: 'PodInitializing' } };
  const { code, reason, message } = lostExit(0);
  return { terminated: { exitCode: code, reason, message: message! } };
}

function mountsShown({ volumeMounts = [] }: Container): Pick<ContainerStatus, 'volumeMounts'> {
  if (volumeMounts.length === 0) return {};
  return {
    volumeMounts: volumeMounts.map(({ name, mountPath, readOnly, recursiveReadOnly = 'Disabled' }) => ({
      name,
      mountPath,
      // All supported hosts have recursive read-only mounts, so IfPossible means Enabled.
      ...(readOnly ? { readOnly, recursiveReadOnly: recursiveReadOnly === 'Disabled' ? 'Disabled' : 'Enabled' } : {}),
    })),
  };
}

function userShown({ uid, gid, additionalGids }: ProcessUser) {
  return { uid, gid, ...(additionalGids.length > 0 ? { supplementalGroups: additionalGids } : {}) };
}

/** An ephemeral container serves no traffic, so it is never ready. */
function ephemeralStatus(container: Container, input: StatusInput): ContainerStatus {
  const { started: _started, resources: _resources, ...status } = containerStatus(container, input, false, true);
  return { ...status, ready: false };
}

function defaultWaiting(input: StatusInput, init: boolean, initDone: boolean): string {
  const hasInit = (input.pod.spec?.initContainers?.length ?? 0) > 0;
  return hasInit && (init || !initDone) ? 'PodInitializing' : 'ContainerCreating';
}

/** The limit for all termination messages of a pod together. */
const messagesBytesMax = 12 * 1024;

function terminated(run: ContainerRun, { spec }: Pod): NonNullable<ContainerState['terminated']> {
  const exit = run.exit!;
  const bytesMax = Math.floor(messagesBytesMax / (spec!.containers.length + (spec!.initContainers?.length ?? 0)));
  return {
    exitCode: exit.code,
    reason: exit.reason,
    ...(exit.message ? { message: Buffer.from(exit.message).subarray(0, bytesMax).toString() } : {}),
    startedAt: timestamp(run.startedAtMs),
    finishedAt: timestamp(exit.finishedAtMs),
    containerID: containerIdShown(run),
  };
}

function initIncomplete(input: StatusInput): string[] {
  const spec = input.pod.spec!;
  const appBegun = hasBegun(spec, input.record);
  return (spec.initContainers ?? [])
    .filter((container) => {
      const run = input.record.containers[container.name]?.current;
      if (isSidecar(container)) return !(run?.state === 'running' && input.started(container.name)) && !appBegun;
      return (run?.exit?.code !== 0 || run.former) && !appBegun;
    })
    .map(({ name }) => name);
}

/** The version of the spec that a status is about. Static pods have none. */
function observed({ metadata: { generation } }: Pod): { observedGeneration?: number } {
  return generation === undefined ? {} : { observedGeneration: Number(generation) };
}

function conditions(
  input: StatusInput,
  phase: Phase,
  initStatuses: ContainerStatus[],
  containerStatuses: ContainerStatus[],
): PodCondition[] {
  const { pod, record } = input;
  if (isRefused(record)) return pod.status?.conditions ?? [];
  const now = timestamp(input.nowMs);
  // The record's last status has newer transition times than the API may have.
  const known = [...(pod.status?.conditions ?? []), ...(input.record.status?.conditions ?? [])];
  const make = (type: string, status: boolean, why: { reason?: string; message?: string } = {}): PodCondition => {
    const text = status ? 'True' : 'False';
    const before = known.findLast((condition) => condition.type === type);
    return {
      type,
      ...observed(pod),
      status: text,
      ...why,
      lastTransitionTime: before?.status === text && before.lastTransitionTime ? before.lastTransitionTime : now,
    };
  };
  const sidecars = initStatuses.filter(({ name }) =>
    pod.spec!.initContainers!.some((container) => container.name === name && isSidecar(container)),
  );
  const unready = [...sidecars, ...containerStatuses].filter((status) => !status.ready).map(({ name }) => name);
  const ended = phase === 'Succeeded' ? { reason: 'PodCompleted' } : phase === 'Failed' ? { reason: 'PodFailed' } : undefined;
  const notReady =
    ended ??
    (unready.length
      ? { reason: 'ContainersNotReady', message: `containers with unready status: [${unready.join(' ')}]` }
      : undefined);
  const incomplete = initIncomplete(input);
  const initializing = {
    reason: 'ContainersNotInitialized',
    message: `containers with incomplete status: [${incomplete.join(' ')}]`,
  };
  /** A condition that holds unless there is a reason. */
  const unless = (type: string, why: { reason: string } | undefined) => make(type, !why, why);
  const noSandbox = {
    reason: 'PodSandboxNotReady',
    message: record.hadSandbox ? 'pod sandbox is not ready' : 'no pod sandbox exists',
  };
  const own = [
    unless('PodReadyToStartContainers', input.sandboxReady ? undefined : noSandbox),
    phase === 'Succeeded'
      ? make('Initialized', true, ended)
      : unless('Initialized', incomplete.length ? initializing : undefined),
    unless('Ready', notReady ?? unmetReadinessGate(pod)),
    unless('ContainersReady', notReady),
    ...(mayRestartAll(pod.spec!)
      ? [make('AllContainersRestarting', record.restartsAll !== undefined, ended ?? restarting(record))]
      : []),
    ...resizeConditionsOf(input.resize ?? { inProgress: false }).map(({ type, ...why }) => make(type, true, why)),
  ];
  const { failed, ended: over } = record;
  if (over && failed?.disruption) {
    const message =
      failed.reason === 'Preempting' ? 'Pod was preempted by Kubelet to accommodate a critical pod' : failed.message;
    own.push(make('DisruptionTarget', true, { reason: terminationByAgent, message }));
  }
  const ours = new Set([...own.map(({ type }) => type), ...resizeConditions]);
  const others = (pod.status?.conditions ?? []).filter(({ type }) => !ours.has(type));
  if (!others.some(({ type }) => type === 'PodScheduled')) {
    // Tolerations count from this time.
    const lastTransitionTime = pod.metadata.creationTimestamp ?? undefined;
    others.push({ type: 'PodScheduled', status: 'True', reason: nodeNameSet, lastTransitionTime });
  }
  return [...own, ...others.map((one) => (one.type === 'PodScheduled' ? { ...one, ...observed(pod) } : one))];
}

function restarting({ restartsAll, containers }: PodRecord): { reason: string; message: string } | undefined {
  if (!restartsAll) return undefined;
  const message = `Container ${restartsAll} exited with code ${containers[restartsAll]?.current?.exit?.code}`;
  return { reason: 'RestartAllContainersStarted', message };
}

function unmetReadinessGate(pod: Pod): { reason: string; message: string } | undefined {
  for (const { conditionType } of pod.spec?.readinessGates ?? []) {
    const condition = pod.status?.conditions?.find(({ type }) => type === conditionType);
    if (condition?.status === 'True') continue;
    return {
      reason: 'ReadinessGatesNotReady',
      message: condition
        ? `the status of pod readiness gate "${conditionType}" is not "True", but ${condition.status}`
        : `corresponding condition of pod readiness gate "${conditionType}" does not exist.`,
    };
  }
  return undefined;
}
