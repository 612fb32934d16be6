/** The RPC interface between the agent and the replication process, over a Unix socket. */
import { join } from 'node:path';
import type { ReplicaRecord, ReplicaRecordChange } from '../../../machinery/volumes/replica-record.ts';
import type { ReplicaState } from '../protocol/history.ts';
import type { ScrubbedSlice, ScrubSlice } from '../verification/comparison.ts';

/** `file`: the name of the volume's file, such as `pvc-….ext4`. */
export interface ProcessCalls {
  /** Undefined when this node has no replica. */
  look(file: string): Promise<ReplicaState | undefined>;
  /** Turns the file that the agent has moved into the directory, which holds all data, into a replica. */
  adopt(call: { file: string; line: number; term?: number }): Promise<void>;
  /** Mounts the volume for a term that this node has begun. Resolves when it can be opened. */
  serve(call: { file: string; copies: ReplicaRecord }): Promise<void>;
  /** Whether this node is the writer. If so, the volume stays mounted for some seconds. */
  keep(file: string): Promise<boolean>;
  /** Passes on a changed record. */
  follow(call: { file: string; copies: ReplicaRecord }): Promise<void>;
  /** Ends the term unless the volume is open. Returns true if no term is active. */
  rest(file: string): Promise<boolean>;
  /** Stops writing at once. All further local I/O fails. */
  fail(file: string): Promise<void>;
  /** Scrubs a slice of a volume that this node writes. */
  scrub(call: { file: string; slice: ScrubSlice }): Promise<ScrubbedSlice>;
  /** The deleted files that exist only for as long as this process has them open. */
  unsaved(_?: undefined): Promise<string[]>;
  /** From now on the replica is lost if its file is deleted, and is not saved. */
  abandon(file: string): Promise<void>;
  /** Closes a replica whose data file the agent has moved or deleted, and deletes its metadata files. */
  forget(file: string): Promise<void>;
  /** The process's version and replication port. Without `savesDeletedFiles` it is unsupported. Only 1.3.0 reads `hasPrivateSecret`. */
  about(_?: undefined): Promise<{ version: string; port: number; hasPrivateSecret?: true; savesDeletedFiles?: true }>;
  /** The volumes that this node writes. */
  served(_?: undefined): Promise<ServedVolume[]>;
}

export interface ServedVolume {
  file: string;
  copies: ReplicaRecord;
  /** The resync progress of out-of-sync replicas, from 0 to 1. */
  progress: Record<string, number>;
  /** The estimated rest of each resync whose rate is known. */
  secondsLeft?: Record<string, number>;
  /** Another node may write from now on. Local I/O fails, and the volume cannot be reopened until all users have closed it. */
  isStopped: boolean;
  /** Stopped because the local disk has failed. */
  hasFailed?: boolean;
  /** Stopped by itself, not by the agent: its term is over, or another replica has newer data. */
  isDeposed?: boolean;
  /** The addresses of the replication ports that did not accept the last connection, by node. */
  unreachable?: Record<string, string>;
  /** The nodes whose disk has hung since their replica was last in sync. A process that has outlived several upgrades may omit it. */
  hung?: string[];
  /** Why the out-of-sync replicas without a running resync have got none, by node. A process of 1.3.0 omits it. */
  failures?: Record<string, string>;
}

export interface AgentCalls {
  /** See changeRecord. */
  change(call: { file: string; change: ReplicaRecordChange }): Promise<ReplicaRecord>;
  /** The address of another node's replica, and the key for it. */
  way(call: { file: string; node: string; term: number }): Promise<ReplicaEndpoint>;
  /** Whether this node's lease is being renewed, so that its pods need no replica lease. */
  hasQuorum(): boolean;
  /** Reports on a replica whose file was deleted while it was open. */
  rescue(call: { file: string; step: RescueStep }): Promise<void>;
  /** Writes to the agent's log. The process outlives its parent, so its own output is not read. */
  log(line: LogLine): void;
}

export type RescueStep =
  | { type: 'deleted' | 'saved' }
  /** It is tried again. */
  | { type: 'failed'; why: string }
  /** An orphan was kept: another file that was at the replica's path, or the partial copy of a process that has died. */
  | { type: 'displaced' | 'interrupted'; path: string };

export interface LogLine {
  level: 'info' | 'warn' | 'error';
  /** Errors are serialized as text. */
  fields: Record<string, unknown>;
  message: string;
}

export interface ReplicaEndpoint {
  host: string;
  port: number;
  /** Known only to the two processes, and valid for this volume and term. */
  key: Uint8Array;
}

/** The options with which the agent starts the replication process. */
export interface ProcessOptions {
  version: string;
  node: string;
  /** The directory of the replicas. */
  copies: string;
  /** The directory of the mount points of the volumes that this node writes. */
  volumes: string;
  /** The Unix socket on which the process listens. */
  socket: string;
  /** The daemon's socket for streams to other nodes, and the socket for incoming ones: see peer-link.ts. If unset, only TCP is used. */
  peerLink?: { streamsSocket: string; socket: string } | undefined;
  /** The file with the secret from which connection keys are derived, in hex. Every local user can read these options. */
  secretFile: string;
  /** The listen address. Another port is used if this one is taken. */
  address: string;
  port: number;
  /** The bytes of the disk that remote writers must leave free. */
  keepFree: number;
  logLevel: 'debug' | 'info' | 'warn' | 'error';
}

/** The transport's service name. The first byte confirms that the replication process has accepted the stream. */
export const replicationService = 'replication';

/** The socket to which the daemon forwards such streams. `dataDir` is the agent's. */
export const replicationSocketIn = (dataDir: string): string => join(dataDir, 'copies.sock');
