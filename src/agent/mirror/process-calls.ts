/** What the agent and the process with its mirrored volumes ask of each other, over a Unix socket. */
import { join } from 'node:path';
import type { Copies, CopiesChange } from '../../machinery/volumes/copies.ts';
import type { ScrubbedSlice, ScrubSlice } from './comparison.ts';
import type { CopyState } from './history.ts';

/** `file`: the name of the volume's file, such as `pvc-….ext4`. */
export interface ProcessCalls {
  /** Undefined when this machine has no copy. */
  look(file: string): Promise<CopyState | undefined>;
  /** Makes a copy of the file that the agent has put into the folder, which has all there is. */
  adopt(call: { file: string; line: number; term?: number }): Promise<void>;
  /** This machine has begun a term: puts the volume in its place. Resolves when it can be opened there. */
  serve(call: { file: string; copies: Copies }): Promise<void>;
  /** Whether this machine writes the volume, which then stays in its place for some seconds. */
  keep(file: string): Promise<boolean>;
  /** The record has changed. */
  follow(call: { file: string; copies: Copies }): Promise<void>;
  /** Ends the term if nobody has the volume open. Whether no term goes on. */
  rest(file: string): Promise<boolean>;
  /** This machine stops writing at once. Whoever has the volume open gets errors. */
  fail(file: string): Promise<void>;
  /** Compares a part of the replicas of a volume that this node writes. */
  scrub(call: { file: string; slice: ScrubSlice }): Promise<ScrubbedSlice>;
  /** Closes a replica whose data file the agent has moved or deleted, and deletes the files about it. */
  forget(file: string): Promise<void>;
  /** The version of the program, and the port at which other machines connect. */
  about(_?: undefined): Promise<{ version: string; port: number }>;
  /** The volumes that this machine writes. */
  served(_?: undefined): Promise<ServedVolume[]>;
}

export interface ServedVolume {
  file: string;
  copies: Copies;
  /** How much of the copies that are behind is up to date, from 0 to 1. */
  progress: Record<string, number>;
  /** Another machine may write from now on. Whoever has the volume open here gets errors, and nobody can open it anew until they have closed it. */
  isStopped: boolean;
  /** It is stopped because this machine's disk has failed. */
  hasFailed?: boolean;
  /** It has stopped by itself, not because the agent said so: its term is over, or another replica has newer data. */
  isDeposed?: boolean;
  /** The addresses of the replication ports that did not accept the last connection, by node. */
  unreachable?: Record<string, string>;
}

export interface AgentCalls {
  /** See changeRecord. */
  change(call: { file: string; change: CopiesChange }): Promise<Copies>;
  /** Where another machine's copy is, and the key for it. */
  way(call: { file: string; machine: string; term: number }): Promise<Way>;
  /** A line for the agent's log: nobody reads what the process writes, as it outlives whoever started it. */
  log(line: LogLine): void;
}

export interface LogLine {
  level: 'info' | 'warn' | 'error';
  /** An error is there as text. */
  fields: Record<string, unknown>;
  message: string;
}

export interface Way {
  host: string;
  port: number;
  /** Known to both processes alone, for this volume and term. */
  key: Uint8Array;
}

/** What the agent has at hand of its process. */
export interface ProcessOptions {
  /** The version of the program. */
  version: string;
  machine: string;
  /** Where the copies are. */
  copies: string;
  /** Where the volumes are put that this machine writes. */
  volumes: string;
  /** The Unix socket on which the process listens. */
  socket: string;
  /** Where the daemon opens streams to other nodes, and where it passes theirs: see peer-link.ts. Left out: only TCP is used. */
  peerLink?: { streamsSocket: string; socket: string } | undefined;
  /** The secret from which the keys of connections are made, in hex. */
  secret: string;
  /** The address for other machines. Another port is taken when this one is not free. */
  address: string;
  port: number;
  bytesPerSecond: number;
  /** How many bytes of the disk other machines must leave free. */
  keepFree: number;
  logLevel: 'debug' | 'info' | 'warn' | 'error';
}

/** The service of the transport. Its first byte says that the replication process has accepted the stream. */
export const replicationService = 'replication';

/** Where the daemon passes such streams. `dataDir` is the agent's. */
export const replicationSocketIn = (dataDir: string): string => join(dataDir, 'copies.sock');
