/** What a node knows about one run of a container. Agents collect it, and `kontiki why` draws the conclusions. */

export const evidencePath = '/evidence';

/** The API requests only the parts that its caller may see. */
export interface EvidenceRequest {
  podUid: string;
  container: string;
  /** The last run that has ended, instead of the current one. */
  ended: boolean;
  log?: boolean;
  listeners?: boolean;
  /** Tries a TLS handshake with this port of the pod. */
  tlsPort?: number;
  /** The process and its program. */
  process?: boolean;
  /** Relative to the working directory. */
  path?: string;
  /** Looked up in PATH. */
  program?: string;
}

/** A part is missing if it was not requested, or is unknown. */
export interface Evidence {
  /** The last lines. */
  log?: string[];
  /** The age of each line, in seconds. */
  logAges?: number[];
  speaksTls?: boolean;
  /** Its main process is PID 1 and has no handler for SIGTERM, so the kernel drops that signal. */
  ignoresSigterm?: boolean;
  /** Of the whole pod. For an ended run, known only if a probe stopped it. */
  listeners?: Listener[];
  stoppedByProbe?: boolean;
  /** Its image's name stands for another image on the node by now. */
  isImageOutdated?: boolean;
  process?: ProcessFacts;
  file?: FileFacts;
}

export interface Listener {
  protocol: 'TCP' | 'UDP';
  port: number;
  isLoopback: boolean;
}

export interface ProcessFacts {
  uid?: number;
  /** The variables with which it started. Their values never appear in a response. */
  env?: Record<string, string>;
  program?: FileFacts;
  /** The paths of subPath mounts whose file has other content in the volume by now. */
  outdatedMounts: string[];
}

export interface FileFacts {
  path: string;
  /** `unknown`: it is in a mount that is not inspected. */
  type: 'file' | 'directory' | 'other' | 'missing' | 'unknown';
  mode?: number;
  uid?: number;
  /** For a missing file that the image has: the path of the mount that covers it. */
  hiddenBy?: string;
  /** For a mount point: what the image has there. */
  covers?: FileFacts['type'];
  /** Some names in the directory; for a missing file, in its parent. */
  names?: string[];
  /** Only for programs. */
  format?: ProgramFormat;
  /** The interpreter of a script, or the loader of a binary. */
  interpreter?: FileFacts;
}

export type ProgramFormat =
  | { type: 'script'; interpreter: string; hasCrlf: boolean }
  | { type: 'binary'; platform: string; nodePlatform: string; interpreter?: string }
  | { type: 'text'; hasByteOrderMark: boolean }
  | { type: 'other' };
