/** The Job in which lego solves DNS-01 for one order, and its outcome (ADR 104). Pure. */
import type { Job } from '../../machinery/kinds/kind-types.ts';
import type { Container, KubeObject, Pod, Secret } from '../../machinery/kinds/types.ts';
import { bindingAnnotation, providerAnnotation } from '../../routing/ingress/acme.ts';
import { acmeNamespace, type Issued, type Order, orderLabel } from '../../routing/ingress/acme-orders.ts';
import { accountName } from './accounts.ts';
import { chainParts, legoScript, legoTimeoutMs, returnPart } from './lego-script.ts';
import { isComplete } from './plan.ts';

/** Class annotation naming a Secret in kube-system with lego's environment variables. */
export const credentialsAnnotation = 'kontiki.io/acme-dns-credentials';
const resolversAnnotation = 'kontiki.io/acme-dns-resolvers';
const imageAnnotation = 'kontiki.io/acme-dns-image';
const flagsAnnotation = 'kontiki.io/acme-dns-flags';

const defaultImage = 'goacme/lego:v4.35.2';
/** An attempt fails if lego has not started by then. */
export const startTimeoutMs = 10 * 60_000;
/** How long lego waits for a CA that is signing. After its own 30 s it would lose the certificate. */
const signingTimeoutMs = 20 * 60_000;
const nobody = 65_534;

export type JobAttempt = NonNullable<Order['job']>;
export type Outcome = { issued: Issued } | { reason: string | Error };

/** `owner` is the order's Secret. */
export function legoJob({ name, csr }: JobAttempt, directory: string, ownerClass: KubeObject, owner: Secret): Job {
  const settings = ownerClass.metadata.annotations ?? {};
  const credentials = settings[credentialsAnnotation] ?? '';
  const server = new URL(directory);

  const scratch = { name: 'tmp', mountPath: '/tmp' };
  const container = (name: string, script: string): Container => ({
    name,
    image: settings[imageAnnotation] || defaultImage,
    command: ['sh', '-c', script, name],
    volumeMounts: [scratch],
    resources: { requests: { cpu: '10m', memory: '16Mi' }, limits: { memory: '256Mi' } },
    securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: ['ALL'] } },
    terminationMessagePolicy: 'FallbackToLogsOnError',
  });
  const lego: Container = {
    ...container('lego', legoScript),
    args: [`--server=${server.href}`, ...flagsOf(settings)],
    envFrom: [{ secretRef: { name: credentials } }],
    env: [
      { name: 'ACME_HOST', value: server.host.replaceAll(':', '_') },
      { name: 'ACME_CSR', value: csr },
    ],
    volumeMounts: [scratch, { name: 'account', mountPath: '/account' }, { name: 'credentials', mountPath: '/credentials' }],
  };

  const spec: NonNullable<Pod['spec']> = {
    restartPolicy: 'Never',
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    // A search domain with a wildcard record would shadow the names of the CA and the provider.
    dnsConfig: { options: [{ name: 'ndots', value: '1' }] },
    securityContext: { runAsNonRoot: true, runAsUser: nobody, runAsGroup: nobody, seccompProfile: { type: 'RuntimeDefault' } },
    initContainers: [lego],
    containers: Array.from({ length: chainParts - 1 }, (_, index) => container(`chain-${index + 1}`, returnPart(index + 1))),
    volumes: [
      { name: 'tmp', emptyDir: { medium: 'Memory', sizeLimit: '8Mi' } },
      { name: 'account', secret: { secretName: accountName(directory, 'dns-01') } },
      { name: 'credentials', secret: { secretName: credentials } },
    ],
  };

  const labels = { [orderLabel]: name };
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Secret', name: owner.metadata.name, uid: owner.metadata.uid ?? '' }];
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name, namespace: acmeNamespace, labels, ownerReferences },
    spec: { backoffLimit: 0, template: { metadata: { labels }, spec } },
  };
}

function flagsOf(settings: Record<string, string>): string[] {
  const resolvers = settings[resolversAnnotation]?.match(/[^\s,]+/g) ?? [];
  const own = wordsOf(settings[flagsAnnotation] ?? '');
  return [
    `--dns=${settings[providerAnnotation]}`,
    ...resolvers.map((resolver) => `--dns.resolvers=${resolver}`),
    // lego insists on this flag if the CA requires a binding, even for an account that exists.
    ...(settings[bindingAnnotation] ? ['--eab'] : []),
    ...(own.some((word) => word.startsWith('--cert.timeout')) ? [] : [`--cert.timeout=${signingTimeoutMs / 1_000}`]),
    ...own,
  ];
}

/** Quotes keep a value with spaces together, as in a shell. */
function wordsOf(text: string): string[] {
  return (text.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []).map((word) => word.replace(/"([^"]*)"|'([^']*)'/g, '$1$2'));
}

/** Undefined while the attempt may still succeed. */
export function outcomeOf(attempt: JobAttempt, job: Job, pod: Pod | undefined, nowMs: number): Outcome | undefined {
  const { initContainerStatuses = [], containerStatuses = [], conditions = [], phase, message } = pod?.status ?? {};
  const lego = initContainerStatuses[0]?.state;
  if (phase === 'Succeeded') {
    const parts = [...initContainerStatuses, ...containerStatuses].map(({ state }) => state?.terminated?.message ?? '');
    const issued = { chain: parts.join(''), key: attempt.key };
    return isComplete(issued) ? { issued } : { reason: 'lego returned no complete certificate chain for the key' };
  }

  if (lego?.terminated?.exitCode) {
    const { message: log = '', reason } = lego.terminated;
    return { reason: `lego failed${followedCname(log)}: ${errorIn(log) || reason}` };
  }
  const hasEnded = job.status?.conditions?.some(({ type, status }) => ['Failed', 'Complete'].includes(type) && status === 'True');
  if (hasEnded) return { reason: `lego's pod ended without a result: ${message ?? 'it was deleted or has failed'}` };

  const ageMs = nowMs - attempt.startedMs;
  if (lego?.running || lego?.terminated) return ageMs > startTimeoutMs + legoTimeoutMs ? { reason: 'lego timed out' } : undefined;
  if (ageMs <= startTimeoutMs) return undefined;

  const cause = lego?.waiting?.message ?? conditions.find(({ type }) => type === 'PodScheduled')?.message;
  return { reason: `lego's pod did not start: ${cause ?? `see the Events of Job ${acmeNamespace}/${attempt.name}`}` };
}

/** What follows the last progress line of lego's log, or the help text that it prints for a wrong flag. */
function errorIn(log: string): string {
  const lines = log.trim().split('\n');
  const progress = lines.findLastIndex((line) => /\bINFO\b/.test(line));
  const firstLogged = lines.findIndex((line) => /^(time=)?\d{4}[/-]\d\d/.test(line));
  const error = lines.slice(progress >= 0 ? progress + 1 : Math.max(0, firstLogged));
  return error.map((line) => line.replace(/^[\d/]{10} [\d:]{8}/, '').trim()).join(' ');
}

/** A wildcard CNAME also matches `_acme-challenge`. lego takes it for a delegation, and then fails in a zone that is not the user's. */
function followedCname(log: string): string {
  const [, from, to] = /Found CNAME entry for "([^"]+?)\.?": "([^"]+?)\.?"/.exec(log) ?? [];
  if (!from) return '';

  const fix = 'if that is a wildcard record and no delegation, add LEGO_DISABLE_CNAME_SUPPORT=true to the credentials';
  return ` after following the CNAME of ${from} to ${to} (${fix})`;
}
