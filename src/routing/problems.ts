import type { Host } from './checked.ts';
import type { RoutingError } from './errors.ts';

/** A problem with an Ingress or route: a message, and a machine-readable cause. */
export interface RoutingProblem {
  /** The Event reason, such as `BackendMissing`. */
  reason: string;
  message: string;
  /** Omitted if no consumer needs it. */
  cause?: Cause;
  /** Routes of other objects are closed, because an access rule of this one cannot be applied. */
  closesOthers?: true;
  /** With `closesOthers`, if whole hosts are closed. */
  closes?: readonly ClaimedHost[];
}

export interface ClaimedHost {
  namespace: string;
  /** Default: any host. */
  host?: Host;
  /** Default: any port. */
  port?: number;
}

/** Secrets are named as `NAMESPACE/NAME`. */
export type Cause =
  /** The Secret has no usable certificate for the server. */
  | { type: 'certificate'; secret: string }
  /** None of these Secrets grants access. */
  | { type: 'visitors'; secrets: readonly string[] }
  | { type: 'service'; name: string }
  /** The service has only these ports. */
  | { type: 'port'; service: string; ports: readonly number[] };

/** Describes a refusal's effect for a middleware or plugin that may still be unused. */
export const deniedText = (refusal: string): string => `${refusal}. Routes that use it deny all requests`;

/** The Event reason of an object that is left out of the routing, whole or in part. */
export const invalidRoute = 'InvalidRoute';

/** For an object that is left out of the routing. */
export const notServedProblem = ({ message }: RoutingError): RoutingProblem => ({
  reason: invalidRoute,
  message: `It is not served: ${message}`,
});

/** It does not tell which of the two it is, since the Service may be another namespace's. */
export const unavailableText = (namespace: string, service: string, port: number | string): string =>
  `Service ${namespace}/${service} does not exist or has no port ${port}`;
