/** What is wrong with an Ingress or a route: a sentence for people, and its cause for whoever does more than tell it. */
export interface RoutingProblem {
  /** The reason as Events name it: `BackendMissing`. */
  reason: string;
  message: string;
  /** Left out: nobody needs it. */
  cause?: Cause;
}

/** Secrets are named as `NAMESPACE/NAME`. */
export type Cause =
  /** The Secret has no usable certificate for the server. */
  | { type: 'certificate'; secret: string }
  /** None of these Secrets lets anybody in. */
  | { type: 'visitors'; secrets: readonly string[] }
  | { type: 'service'; name: string }
  /** The service has only these ports. */
  | { type: 'port'; service: string; ports: readonly number[] };

/** Says what a refusal means for a middleware or plugin that no route may use yet. */
export const deniedText = (refusal: string): string => `${refusal}. Routes that use it deny all requests`;
