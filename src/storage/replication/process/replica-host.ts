/** The host interface for replicated volumes. linux/ implements it. */
import type { Duplex } from 'node:stream';
import type { Removal } from '../../../lib/removal.ts';
import type { AgentCalls, ProcessCalls, ProcessOptions, ReplicaEndpoint, ServedVolume } from './process-calls.ts';

export type CallResponse<M extends keyof ProcessCalls> = Awaited<ReturnType<ProcessCalls[M]>>;

/** The replication process. */
export interface ReplicaProcess {
  /** Whether this node has had any replica. Without one no process runs. */
  readonly hasReplicas: boolean;
  /** Whether it is too old for this protocol. It stays only for the pods that use it, and most calls are refused. */
  readonly isUnsupported: boolean;
  /** The directory of the replicas. */
  readonly dir: string;
  /** The directory of the mount points of the volumes that this node writes. */
  readonly mountsDir: string;
  /** Called when the process has exited. Pods may have been using its volumes. */
  onEnd: (() => void) | undefined;
  respond(responses: AgentCalls): void;
  call<M extends keyof ProcessCalls>(method: M, argument: Parameters<ProcessCalls[M]>[0]): Promise<CallResponse<M>>;
  served(): Promise<ServedVolume[]>;
  way(file: string, term: number): Promise<ReplicaEndpoint>;
  /** Tells it to exit, unless it writes a volume or has a deleted file to save. */
  stopIfIdle(): Promise<void>;
}

/** Runs the replication process, and finds the one that an earlier agent has started. */
export interface Launcher {
  /** Resolves when it listens. */
  start(options: ProcessOptions): Promise<void>;
  isAlive(): Promise<boolean>;
  signal(signal: 'SIGTERM' | 'SIGKILL'): Promise<void>;
  connect(socket: string): Promise<Duplex>;
  /** The capacity of the replicas' disk. */
  diskBytes(): Promise<number>;
}

export interface ReplicaFiles {
  /** False if the directory is empty or missing. */
  hasEntries(dir: string): Promise<boolean>;
  /** Undefined if the file does not exist. */
  sizeOf(path: string): Promise<number | undefined>;
  /** Durable. Creates the directory of `to`. */
  move(from: string, to: string): Promise<void>;
  remove(path: string, removal: Removal): Promise<void>;
  /** Keeps a mounted volume open. Undefined if none is mounted there. */
  openMounted(path: string): Promise<AsyncDisposable | undefined>;
}
