/**
 * The container runtime interface: the built-in runtime (container-runtime.ts, sandboxes.ts) or a CRI runtime (../cri). Decisions
 * are made in ../pods; these only execute them. See docs/adr/0027-container-runtimes.md.
 *
 * To add an OCI runtime like crun, put its name in `runtimeNames` (../../host/executor.ts) and cluster-config/schema.json; the compiler
 * finds the rest. For another protocol, implement `PodRuntime` and `Sandboxes` in a directory like ../cri, and select it in
 * ../composition/containers.ts.
 */

import type { ProcessIdentity } from '../../host/linux/processes/process-identity.ts';
import type { Image } from '../../images/index.ts';
import type { Container, Pod } from '../../machinery/kinds/types.ts';
import type { CgroupLimits } from '../cgroups/types.ts';
import type { PodPaths, PodRecord } from '../pod-facts/record.ts';
import type { ContainerEdits } from './container-edits.ts';
import type { CheckpointOptions } from './criu.ts';
import type { OciSpec } from './spec.ts';

export interface CreateOptions {
  id: string;
  podUid: string;
  pod: Pod;
  container: Container;
  attempt: number;
  image: Image;
  /** The handler of the pod's RuntimeClass. Default: the configured runtime. */
  handler?: string | undefined;
  /** The directory for this run's config.json, pid files and sockets. Created here. */
  bundle: string;
  logFile: string;
  /** The complete container configuration, for any runtime. */
  spec: OciSpec;
  /** Keeps standard input open for attach. */
  stdin: boolean;
  /** Closes it when the first attached client disconnects. */
  stdinOnce: boolean;
  /** Its first client must get all of its output. */
  awaitsAttach?: boolean | undefined;
}

/** A started container, with its first process. Once that has exited, `start` may be empty. */
export interface StartedContainer extends ProcessIdentity {
  /** The id by which all later calls name it. */
  id: string;
  /** The runtime's name. Unset: the built-in one. */
  runtime?: string;
}

/** A container that is created but not started. */
export interface CreatedContainer {
  id: string;
  /** AgentError 'ContainerStart'. */
  start(): Promise<StartedContainer>;
}

export interface MonitorExit {
  code: number;
  /** A process of the container was OOM-killed. */
  oom: boolean;
  finishedAtMs: number;
}

export interface ExecTarget {
  id: string;
  bundle: string;
}

export interface ExecOutcome {
  exitCode: number;
  /** Standard output and standard error, at most 10 KiB. */
  output: string;
  /** False if the command could not run, which proves nothing about the container. */
  ran: boolean;
}

export interface SandboxRequest {
  pod: Pod;
  paths: PodPaths;
  record: PodRecord;
  /** The host name that the kernel reports in the pod. */
  hostname: string;
  /** The parent of the cgroups of everything in the pod. */
  cgroupParent: string;
}

/** Manages pod sandboxes: their namespaces and whatever holds them open. */
export interface Sandboxes {
  /** False if part of the sandbox is missing, for example after a reboot. */
  isIntact(pod: Pod, paths: PodPaths, record: PodRecord): Promise<boolean>;
  /** Keeps an existing sandbox only if it is complete. Afterwards `paths.netns` is the pod's network. AgentError 'Sandbox'. */
  ensure(request: SandboxRequest): Promise<void>;
  /** Records that the runtime's request for the pod's network failed. */
  recordNetworkError?(podUid: string, error: unknown): void;
  /** Stops the sandbox. Files and mounts in the pod's directory are left to the caller. Idempotent. */
  remove(pod: Pod, paths: PodPaths, record: PodRecord): Promise<void>;
}

export interface PodRuntime {
  /** The handler of pods without a RuntimeClass. */
  readonly handler: string;
  /** The possible handlers of RuntimeClasses. Only after `prepare`. */
  readonly handlers: readonly string[];
  /** Why this runtime cannot run the pod, which is then rejected. */
  refusal(pod: Pod): string | undefined;
  /** Must be called once before anything else. */
  prepare(): Promise<void>;
  /**
   * What the specification needs for these CDI devices (`vendor.example/class=name`). AgentError 'ContainerConfig' when one cannot be
   * given now.
   */
  cdiEdits(devices: readonly string[]): Promise<ContainerEdits[]>;
  /** AgentError 'ContainerStart' with the runtime's message, for example when the program does not exist; then nothing is left. */
  create(options: CreateOptions): Promise<CreatedContainer>;
  /** Finds a container that started but was never recorded, because the agent was killed. Undefined: `abandon` is safe. */
  findStarted(podUid: string, id: string, bundle: string): Promise<StartedContainer | undefined>;
  /** Signals the first process, if it still runs. */
  signal(container: StartedContainer, signal: number | 'SIGKILL'): Promise<void>;
  /** Runs a command in a container. `timeoutMs` is for short ones, such as probes. Rejects only with the signal's reason. */
  exec(target: ExecTarget, argv: string[], options: { timeoutMs?: number; signal: AbortSignal }): Promise<ExecOutcome>;
  /** Changes the limits of a running container. Those missing in `limits` stay. HostError 'CommandFailed'. */
  update(id: string, bundle: string, limits: CgroupLimits): Promise<void>;
  /** Writes the state of a running container to disk; it continues to run. HostError 'CommandFailed'. */
  checkpoint(options: CheckpointOptions): Promise<void>;
  /** Rotates a full log without losing a line. */
  rotateLog(paths: PodPaths, container: string, run: { id: string; attempt: number }): Promise<void>;
  /** Removes the container and its cgroup, and kills remaining processes. Idempotent. The bundle stays. With the pod's uid it is quicker. */
  delete(id: string, podUid?: string): Promise<void>;
  /** Removes a container whose creation was interrupted, while the runtime may still be working on it. Idempotent. */
  abandon(podUid: string, id: string): Promise<void>;
  /** Removes all containers of a pod without a usable record, given its directory. Returns their ids. */
  deleteBelow(dir: string): Promise<string[]>;
  /** Whether an exit may still be reported for a container whose process is gone. */
  isMonitored(id: string): Promise<boolean>;
  /** Undefined if the container has not exited, or its exit status is unknown. */
  readExit(podUid: string, id: string, bundle: string): Promise<MonitorExit | undefined>;
}
