/** Messages about certificates and key rotation. */

/** What a key rotation replaces, in this order: the cluster key; the CA and the token signing keys; the tokens of all pods. */
export type RotationStep = 'cluster-key' | 'authority' | 'tokens';

export interface AdminKubeconfig {
  kubeconfig: string;
  /** The only node that the kubeconfig reaches, in a cluster of several without a virtual IP. */
  only?: string;
  /** The virtual IP, if it is configured but not usable. */
  unusedVip?: string;
}

/** What somebody must do after a machine was stolen. */
export interface TakenBack {
  message: string;
  /** The keys are new already; otherwise the leader goes on. */
  isReplaced: boolean;
  /** Users whose certificates have ended, because they came from that machine, or nobody knows whether a thief has made them. */
  ended: string[];
  /** The Secrets, as NAMESPACE/NAME. What is in them cannot be taken back here. */
  secrets: string[];
  /** The machine held the state, so all Secrets count. */
  heldState: boolean;
}

export interface RotationProgress {
  /** Missing when only people and programs have something left to do. */
  step?: RotationStep;
  /** Users with a certificate of a former authority, and pods that know only such a one. The first ones are named. */
  certificates: { count: number; names: string[] };
  pods: { count: number; names: string[] };
}

export interface AccessRequest {
  name: string;
  /** Left out: only what the groups may do. */
  role?: string | undefined;
  /** Left out: the role counts in the whole cluster. */
  namespace?: string | undefined;
  groups?: readonly string[] | undefined;
  /** How long the certificate is good. Left out: a year. */
  forMs?: number | undefined;
  /** URL at which the person reaches the API. */
  server: string;
}

export interface SignedCertificate {
  cert: string;
  ca: string;
}
