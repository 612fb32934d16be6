/** What `kontiki why` advises: fixes that a test has applied, and questions to check. Also runs in browsers. */
import { fixText } from './hints.ts';

/** Scripts compare these, so they never change. Each needs a case in test/system/why that applies it. */
export type RemedyCode =
  | RegistryRemedyCode
  // Programs
  | 'provide-program'
  | 'split-command'
  | 'join-script'
  | 'name-program'
  | 'make-executable'
  | 'set-default-mode'
  | 'convert-line-endings'
  | 'provide-interpreter'
  | 'add-shebang'
  | 'build-for-node'
  | 'link-statically'
  | 'stay-in-foreground'
  | 'expand-without-shell'
  | 'correct-hook'
  | 'make-sidecar'
  | 'raise-deadline'
  // Files
  | 'move-mount'
  | 'correct-sub-path'
  | 'add-sub-path'
  | 'mount-single-files'
  | 'mount-writable'
  | 'mount-empty-dir'
  | 'set-fs-group'
  | 'provide-file'
  | 'enlarge-shm'
  // Configuration and permissions
  | 'create-object'
  | 'add-key'
  | 'set-variable'
  | 'strip-newline'
  | 'restart-workload'
  | 'recreate-pod'
  | 'set-user'
  | 'grant-role'
  | 'resume-rollout'
  | 'recreate-strategy'
  // Images, resources and scheduling
  | 'correct-image-name'
  | 'import-image'
  | 'write-memory-unit'
  | 'raise-memory-limit'
  | 'remove-cpu-limit'
  | 'request-less'
  | 'free-resources'
  | 'label-node'
  | 'tolerate-taint'
  | 'uncordon-node'
  | 'raise-quota'
  | 'declare-resources'
  // PVCs
  | 'use-storage-class'
  | 'create-volume'
  | 'reserve-volume'
  | 'remove-node-name'
  | 'delete-claim-user'
  | 'expand-claim'
  // Probes
  | 'set-probe-path'
  | 'set-probe-scheme'
  | 'add-startup-probe'
  // Network
  | 'set-port'
  | 'listen-on-all'
  | 'separate-ports'
  | 'match-selector'
  | 'narrow-selector'
  | 'use-service-port'
  | 'allow-traffic'
  | 'allow-dns'
  | 'use-ingress-class'
  | 'provide-certificate'
  | 'set-backend-protocol'
  | 'raise-body-limit';

/** Their cases need a registry, and are in test/system/images/pull-advice.test.ts. */
export type RegistryRemedyCode = 'create-pull-secret' | 'renew-pull-secret' | 'trust-registry';

/** A kind of fix after which a broken workload has worked. */
export interface Remedy {
  code: RemedyCode;
  /** Starts with a verb. */
  text: string;
  /** Does all of it, in a POSIX shell. */
  command?: string;
  /** The names and numbers in `text`. */
  values?: Record<string, string | number>;
}

/** Advice without a code is printed as a question. It also starts with a verb. */
export type Advice = Remedy | Pick<Remedy, 'text' | 'command'> | string;

export const remedy = (code: RemedyCode, text: string, values?: Remedy['values']): Remedy => ({ code, text, values });

export const commandRemedy = (code: RemedyCode, text: string, command: string): Remedy => ({ code, text, command });

export function adviceText(advice: Advice): string {
  if (typeof advice === 'string') return advice;
  return advice.command ? `${advice.text}: ${advice.command}` : advice.text;
}

/** Further questions are only in the JSON. */
const questionsMax = 8;

/** `fixes`: the text of all advice. */
export function adviceLines({ fixes, remedies = [] }: { fixes: readonly string[]; remedies?: readonly Remedy[] }): string[] {
  // Each may have a cause of its own, so they are no alternatives.
  const lines = remedies.flatMap(({ text, command }) => [fixText([text]), ...(command ? [`  ${command}`] : [])]);

  const tested = new Set(remedies.map(adviceText));
  const questions = fixes.filter((text) => !tested.has(text)).slice(0, questionsMax);
  if (questions.length === 0) return lines;

  const heading = `To check: would ${questions.length === 1 ? 'this' : 'one of these'} help?`;
  return [...lines, heading, ...questions.map((text) => `  - ${text}`)];
}
