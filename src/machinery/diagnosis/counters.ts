/** What a node has counted lately for its pods and in its Ingress proxy. See docs/adr/0072-diagnosis.md. */
import { durationText } from '../values/words.ts';

/** Returns `PodCounters[]`, only of the pods that have hit a limit, lost readiness, or stray data. */
export const podCountersPath = '/pod-counters';
/** Returns `BackendCounters[]`, only of the backends that have had requests. */
export const backendCountersPath = '/backend-counters';

/** Older failures no longer count. */
export const recentMs = 10 * 60_000;
export const lately = `in the last ${durationText(recentMs / 1_000)}`;

export interface PodCounters {
  uid: string;
  namespace: string;
  name: string;
  containers: ContainerCounters[];
  /** Set if the pod's processes and threads have reached this limit. */
  pidLimit?: number;
  fullVolumes: FullVolume[];
  strayData?: StrayData[];
}

/** Files that a container has written outside its volumes, while its PVCs have none. */
export interface StrayData {
  container: string;
  claims: string[];
  /** In the container. */
  dir: string;
  /** There may be more. */
  bytes: number;
  /** The image declares `dir` as a VOLUME. */
  isDeclared: boolean;
  /** One was written lately, and not during the container's start. */
  isGrowing: boolean;
}

export interface ContainerCounters {
  name: string;
  /** Processes that the kernel killed for lack of memory, while the container kept running. */
  oomKills: { recent: number; total: number };
  /** The scheduler periods in which it ran, in the last one to two minutes. Zero without a CPU limit. */
  cpuPeriods: { all: number; throttled: number };
  /** How often it was ready, and then failed its readiness probe. */
  readinessLosses: number;
}

export interface FullVolume {
  /** Unset for the default /dev/shm. */
  name?: string;
  capacityBytes: number;
  lacks: 'space' | 'inodes';
  /** It is not the volume's size that is used up, but its node's disk. */
  isDiskFull?: true;
}

export type RequestFailure =
  'server-error' | 'timeout' | 'connection-failed' | 'invalid-response' | 'body-too-large' | 'rate-limited' | 'source-denied';

export interface BackendCounters {
  /** As in src/routing. */
  name: string;
  namespace: string;
  service: string;
  usesTls: boolean;
  timeoutSeconds: number;
  bodyBytesMax?: number;
  /** Since the proxy's last reload. */
  responses: { all: number; redirects: number; clientErrors: number; serverErrors: number };
  /** Estimated from the average rate. */
  recentRequests: number;
  /** The recent ones, except at pods that have left the backend. */
  failures: Partial<Record<RequestFailure, number>>;
  /** The recent requests for which the auth server gave no verdict. Not in `failures`, where 1.3.0 knows no further type. */
  authFailures?: { server: string; count: number } | undefined;
  /** The seconds since the latest request to a pod, and since the first and the latest failure. Missing without such requests. */
  ages?: { request: number; firstFailure?: number; lastFailure?: number };
}
