/** Errors of the controllers, besides StatusErrors. */
import { KontikiError } from '../lib/errors.ts';

export type ControllerErrorCode =
  /** Some writes of a run failed; the first error is the cause. The key is tried again. */
  | 'WritesFailed'
  /** Admission has changed a pod's labels so that its owner would not recognize it. */
  | 'ForeignLabels'
  /** The cluster's pod network has no free range. */
  | 'PodNetworkFull'
  /** The CA refuses a certificate or violates the ACME protocol. */
  | 'AcmeRefused';

export class ControllerError extends KontikiError<ControllerErrorCode> {}
