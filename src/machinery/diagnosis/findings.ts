/**
 * Machine-readable failure causes. A finding accompanies the human-readable message in error fields, and in an annotation of
 * Events and of NotReady Nodes, so that no code parses the message. Data from releases before 0.2.0 has only the message.
 */
import { errorMessage } from '../../lib/errors.ts';
import type { KubeObject } from '../kinds/types.ts';
import { jsonIn } from '../objects/annotation-json.ts';
import { type Status, StatusError } from '../values/status.ts';

export type ProbeKind = 'startup' | 'readiness' | 'liveness';

/** The admission check that refused an object, and the name of its ResourceQuota or ServiceAccount. */
export type AdmissionCheck =
  { type: 'quota-exceeded' | 'quota-undeclared' | 'account-missing'; name: string } | { type: 'limit-range' };

export type PullRefusal =
  | 'rate-limit'
  /** The registry wants other credentials. */
  | 'denied'
  /** The registry has no such repository or tag. */
  | 'not-found'
  /** The registry can be reached, but responds with errors or stops responding. */
  | 'failing'
  /** The registry lacks a part of the image, or sends it with another digest. */
  | 'damaged'
  | 'no-tls'
  | 'ca-untrusted'
  /** The registry's certificate is for another time or another name. */
  | 'certificate-invalid'
  /** The image has no variant that the node can run. */
  | 'platform'
  /** The image is malformed, or exceeds a limit. */
  | 'image-invalid';

/** Whether a pull secret has credentials for an image. `server`: its only key, if `kubectl` can renew it without a loss. */
export type PullSecretFit = { fit: 'missing' | 'other-registry' } | { fit: 'matching'; server?: string };

export interface PullFailure {
  type: 'image-not-pulled';
  image: string;
  why: string;
  /** The registry is unreachable, failing or rate-limiting. */
  isAway?: boolean;
  /** The image does not fit on the node's disk. */
  lacksSpace?: true;
  /** Releases before 1.3.0 set none of the following. */
  refusal?: PullRefusal;
  /** The pod's pull secrets, after a refusal. */
  secrets?: ({ name: string } & PullSecretFit)[];
  /** The node has the image, but the pod's credentials do not allow it to run that copy. */
  isCopyPrivate?: true;
}

export type Finding =
  /** An object that a pod references does not exist. */
  | { type: 'missing'; kind: string; name: string; namespace?: string }
  /** `key` is not in the object. */
  | { type: 'key-missing'; kind: string; name: string; key: string }
  /** Neither the container nor its image has a command. */
  | { type: 'command-missing' }
  /** The container would run as root, which its pod forbids. */
  | { type: 'root-refused' }
  | { type: 'probe-failed'; probe: ProbeKind; container: string; answer: string }
  /** The probe's failure restarts the container. */
  | { type: 'probe-gave-up'; probe: ProbeKind; container: string }
  /** The container restarts this long after its last exit. */
  | { type: 'restart-delayed'; container: string; seconds: number }
  | PullFailure
  /** The pod got a stored image, which may be outdated. `why` names each endpoint that failed. */
  | { type: 'tag-unchecked'; image: string; why: string }
  /** A pull is running. `totalBytes` is 0 if unknown. `source`: the endpoint or node that it waits for. One Event holds the latest progress. */
  | { type: 'pull-progress'; image: string; arrivedBytes: number; totalBytes: number; source?: string; isStalled?: true }
  /** The API refused an object that a controller needs. */
  | { type: 'not-created'; why: string; check?: AdmissionCheck }
  | { type: 'port-taken'; why: string }
  /** A process of the host uses a mount of a pod that has stopped. */
  | { type: 'mount-busy' }
  /** No CSI driver of this name is registered on the node. */
  | { type: 'driver-missing'; driver: string }
  | { type: 'runtime-away'; endpoint: string }
  | { type: 'runtime-handler-missing'; handler: string }
  | { type: 'sandbox-image-missing'; image: string }
  | { type: 'network-plugin-missing'; plugin: string }
  /** The directory has no CNI configuration, or none for this network. */
  | { type: 'network-missing'; folder: string; network?: string }
  /** Another device on the network has the `.local` name; `by`: its address. */
  | { type: 'name-taken'; name: string; by?: string }
  /** The name was in conflict before, and now resolves to the cluster. */
  | { type: 'name-free'; name: string }
  /** This file or object is not a valid network configuration. */
  | { type: 'network-wrong'; place: string };

/** Its value is JSON. */
export const findingAnnotation = 'kontiki.io/finding';

/** Undefined also for a malformed value: other clients may write Events, too. */
export function findingOn(object: Pick<KubeObject, 'metadata'>): Finding | undefined {
  const value = jsonIn(object, findingAnnotation) as Finding | null | undefined;
  return typeof value?.type === 'string' ? value : undefined;
}

/** The error field that carries a finding. */
export const about = (finding: Finding) => ({ finding });

/** Only controllers in this process see `check`. The Status stays the same as in Kubernetes. */
export class AdmissionError extends StatusError {
  readonly check: AdmissionCheck;

  constructor(status: Status, check: AdmissionCheck) {
    super(status);
    this.check = check;
  }
}

export function notCreated(error: unknown): Finding {
  const finding = { type: 'not-created', why: errorMessage(error) } as const;
  return error instanceof AdmissionError ? { ...finding, check: error.check } : finding;
}
