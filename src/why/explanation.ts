import type { Advice } from '../machinery/diagnosis/advice.ts';

/** Another object that may hold the cause. `leads.ts` replaces it with that object's causes and fixes. */
export interface Lead {
  /** Such as `pvc/data`. */
  of: string;
  namespace: string | undefined;
  text: string;
}

export type Suggestion = Advice | Lead;

/** An object's explanation, apart from its recorded decisions. */
export interface Explanation<Fix = Suggestion> extends Diagnosis<Fix> {
  /** The state in a few words, such as `Pending`. */
  state: string;
  /** The most important first. */
  why: string[];
  fixes: Fix[];
}

export interface Diagnosis<Fix = Suggestion> {
  /** Only those that the evidence shows. */
  causes?: Cause<Fix>[];
  /** It should be further by now, so a cause is owed. False if `why` has the reason, although that has no code. */
  isStuck?: boolean;
  /** The newest Warning Event of the object, or of one that it waits for. */
  event?: { about: string; reason: string; message: string; age: string };
  /** What was examined of a failing container. */
  checked?: string[];
  /** What could not be examined, each with its reason. */
  unchecked?: string[];
  log?: LogExcerpt;
  /** Observations and risky settings that may be intended. */
  notes?: string[];
  /** Set if the status alone would mislead. `suspect`: there are signs of failure. `unknown`: evidence is missing. */
  health?: 'suspect' | 'outdated' | 'unknown';
}

export interface Cause<Fix = Suggestion> {
  code: CauseCode;
  why: string;
  /** Only if it follows from the cause. */
  fix?: Fix;
  container?: string;
}

export interface LogExcerpt {
  pod: string;
  container: string;
  lines: string[];
}

/** Scripts compare these, so they never change. */
export type CauseCode =
  // Programs
  | 'program-missing'
  | 'command-not-split'
  | 'script-split'
  | 'entrypoint-replaced'
  | 'not-executable'
  | 'crlf-line-endings'
  | 'interpreter-missing'
  | 'shebang-missing'
  | 'wrong-architecture'
  | 'loader-missing'
  | 'library-missing'
  | 'process-completes'
  | 'option-unknown'
  | 'illegal-instruction'
  | 'hook-fails'
  | 'sidecar-keeps-running'
  | 'deadline-exceeded'
  | 'sigterm-ignored'
  | 'runs-overlap'
  // Files
  | 'hidden-by-mount'
  | 'sub-path-missing'
  | 'mount-is-directory'
  | 'mount-conflict'
  | 'read-only-mount'
  | 'read-only-root'
  | 'file-permission'
  | 'file-missing'
  | 'volume-full'
  | 'volume-not-empty'
  | 'volume-locked'
  | 'data-incompatible'
  | 'data-outside-volume'
  | 'volume-mismatch'
  | 'volume-not-provisioned'
  // Configuration and permissions
  | 'object-missing'
  | 'key-missing'
  | 'variable-missing'
  | 'variable-not-expanded'
  | 'service-link'
  | 'trailing-newline'
  | 'login-failed'
  | 'password-changed'
  | 'config-invalid'
  | 'config-changed'
  | 'root-refused'
  | 'privilege-missing'
  | 'pods-refused'
  | 'request-forbidden'
  | 'setup-failed'
  // Images and resources
  | 'image-changed'
  | 'image-name-invalid'
  | 'image-not-imported'
  | 'image-not-pulled'
  | 'registry-unreachable'
  | 'memory-unit'
  | 'out-of-memory'
  | 'insufficient-resources'
  | 'no-matching-node'
  | 'unschedulable'
  | 'cpu-throttled'
  | 'pid-limit'
  | 'open-files-limit'
  | 'evicted'
  | 'autoscaler-inactive'
  | 'eviction-blocked'
  // Probes
  | 'readiness-flaps'
  | 'probe-path'
  | 'probe-scheme'
  | 'probe-rejected'
  | 'probe-timeout'
  | 'killed-before-listening'
  // Network
  | 'wrong-port'
  | 'listens-on-loopback'
  | 'nothing-listens'
  | 'port-name-unknown'
  | 'port-in-use'
  | 'foreign-address'
  | 'selector-mismatch'
  | 'selector-too-wide'
  | 'peers-not-published'
  | 'external-name-invalid'
  | 'no-pods'
  | 'service-port-missing'
  | 'connects-to-localhost'
  | 'name-unknown'
  | 'dns-policy'
  | 'dependency-down'
  | 'policy-blocks'
  | 'built-in-disabled'
  | 'sync-failing'
  | 'ingress-not-served'
  | 'route-closed'
  | 'address-not-assigned'
  | 'address-unreachable'
  | 'credentials-unusable'
  | 'certificate-unusable'
  | 'certificate-host'
  | 'certificate-dates'
  | 'certificate-chain'
  | 'certificate-order-pending'
  | 'certificate-order-failed'
  | 'ca-missing'
  // Requests through the Ingress proxy
  | 'backend-errors'
  | 'backend-timeout'
  | 'backend-unreachable'
  | 'backend-protocol'
  | 'auth-unavailable'
  | 'body-too-large'
  | 'requests-denied';

export const cause = (code: CauseCode, why: string, fix?: Suggestion): Cause => ({ code, why, fix });

export const lead = (of: string, namespace: string | undefined): Lead => ({ of, namespace, text: `repair ${of}` });

export const fixesOf = (causes: readonly Cause[]): Suggestion[] => [...new Set(causes.flatMap(({ fix }) => fix ?? []))];

/** An explanation that consists of its causes. */
export function causedBy(state: string, ...causes: Cause[]): Explanation {
  return { state, why: causes.map(({ why }) => why), fixes: fixesOf(causes), causes };
}

/** The diagnosis of a whole from those of its parts. It keeps the first log and Event. */
export function joinDiagnoses(parts: readonly Diagnosis[]): Diagnosis {
  const causes = new Map(parts.flatMap(({ causes = [] }) => causes).map((one) => [one.why, one]));
  const all = (field: 'checked' | 'unchecked' | 'notes') => {
    const texts = new Set(parts.flatMap((part) => part[field] ?? []));
    return texts.size > 0 ? [...texts] : undefined;
  };
  return {
    causes: [...causes.values()],
    checked: all('checked'),
    unchecked: all('unchecked'),
    notes: all('notes'),
    health: (['suspect', 'outdated', 'unknown'] as const).find((worst) => parts.some(({ health }) => health === worst)),
    isStuck: parts.some(({ isStuck }) => isStuck) || undefined,
    event: parts.find(({ event }) => event)?.event,
    log: parts.find(({ log }) => log)?.log,
  };
}

export function withFindings<T extends Omit<Explanation, 'state'>>(explanation: T, ...findings: Diagnosis[]): T {
  const fixes = new Set([...explanation.fixes, ...findings.flatMap(({ causes = [] }) => fixesOf(causes))]);
  return { ...explanation, ...joinDiagnoses([explanation, ...findings]), fixes: [...fixes] };
}

/** A persistent network or disk problem. */
export interface NodeProblem {
  nodes: readonly string[] | 'all';
  cause: string;
  fix: string;
}

export interface NodeFailure {
  node: string;
  /** Completes "If it failed now, …"; the worst first. */
  effects: string[];
  /** How much would stay down until the node recovers or an operator intervenes. */
  harm: 'all' | 'some' | 'none';
}
