/** Explains a missing certificate that an Ingress or IngressRoute has requested from the cluster. */
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { counted, sinceText } from '../../machinery/values/words.ts';
import { directoryAnnotation, requestsCertificate, usesDns } from '../../routing/ingress/acme.ts';
import type { RoutingProblem } from '../../routing/problems.ts';
import { type Cause, cause } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { type KnownProblems, knownProblems, type ReadSecrets, withCauses } from './routing-problems.ts';

const unstoredReasons = ['CertificateOrderWaiting', 'CertificateNotIssued'];
const issuerAnnotations = ['cert-manager.io/cluster-issuer', 'cert-manager.io/issuer'];

/** Like `knownProblems`, but with the state of the order for a missing Secret. `ownClass` is undefined if the caller may not read it. */
export async function problemsWithOrders(
  route: KubeObject,
  ownClass: KubeObject | undefined,
  problems: readonly RoutingProblem[],
  secrets: ReadSecrets,
  sources: Sources,
): Promise<KnownProblems> {
  const ordered = new Map<RoutingProblem, Cause>();
  for (const problem of problems) {
    const secret = problem.cause?.type === 'certificate' ? problem.cause.secret : undefined;
    const isMissing = secret && !secrets.unread.has(secret) && !secrets.find(...(secret.split('/') as [string, string]));
    const found = isMissing && (await orderCause(route, secret, ownClass, sources));
    if (found) ordered.set(problem, found);
  }

  const others = problems.filter((problem) => !ordered.has(problem));
  return withCauses(knownProblems(others, secrets), [...ordered.values()]);
}

/** Undefined if the Secret is the user's to fill. One that is created by hand is never renewed, so no fix here suggests that. */
async function orderCause(
  route: KubeObject,
  secret: string,
  ownClass: KubeObject | undefined,
  sources: Sources,
): Promise<Cause | undefined> {
  const order = sources.orderOf(secret);
  const missing = `Secret ${secret.slice(secret.indexOf('/') + 1)} has no certificate yet, so clients get a self-signed one`;
  if (!order && !requestsCertificate(route)) return certManagerCause(route, missing, sources);

  if (order?.failure && order.resumesMs) {
    const { reason, lastMs } = order.failure;
    const next = order.resumesMs > sources.nowMs ? `in ${sinceText(sources.nowMs, order.resumesMs)}` : 'now';
    const delayed = `its order from ${order.ca} goes on ${next}, after an error ${sinceText(lastMs, sources.nowMs)} ago`;
    return cause(
      'certificate-order-failed',
      `${missing}; ${delayed}: ${reason}`,
      'wait if the CA is busy; otherwise correct that error',
    );
  }
  if (order?.failure) {
    const { count, lastMs, reason } = order.failure;
    const failed = `its order from ${order.ca} has failed ${counted(count, 'time')}, last ${sinceText(lastMs, sources.nowMs)} ago`;
    return cause('certificate-order-failed', `${missing}; ${failed}: ${reason}`, 'correct that error; the order is then retried');
  }
  if (order) return cause('certificate-order-pending', `${missing}; its order from ${order.ca} is running`);

  if (ownClass && !ownClass.metadata.annotations?.[directoryAnnotation]) {
    const { name } = ownClass.metadata;
    const fix = `set an ACME CA, unless an add-on issues it: kubectl annotate ingressclass ${name} ${directoryAnnotation}=URL`;
    return cause('certificate-unusable', `${missing}; the cluster orders none, because IngressClass ${name} has no ACME CA`, fix);
  }

  const tls = route.kind === 'Ingress' ? (route as Ingress).spec?.tls : undefined;
  const hosts = tls?.flatMap(({ secretName, hosts = [] }) => (secret.endsWith(`/${secretName}`) ? hosts : [])) ?? [];
  if (ownClass && !usesDns(ownClass) && hosts.length > 0 && hosts.every((host) => host.startsWith('*')))
    return cause(
      'certificate-unusable',
      `${missing}; HTTP-01 cannot validate a wildcard`,
      'use a class with DNS-01, or name each host',
    );

  // An order that waits is not stored, nor are a namespace's failed ones beyond their limit.
  const event = (await sources.events(route)).find(({ reason = '' }) => unstoredReasons.includes(reason));
  if (event) return cause('certificate-order-pending', `${missing}. ${event.message}`);

  const fix = 'if none starts within a minute, check that its TLS settings name the hosts, and that its class has an ACME CA';
  return cause(
    'certificate-order-pending',
    `${missing}; no order has started`,
    `${fix}; wildcards and IngressRoutes need DNS-01`,
  );
}

function certManagerCause({ kind, metadata }: KubeObject, missing: string, sources: Sources): Cause | undefined {
  const annotation = issuerAnnotations.find((key) => metadata.annotations?.[key]);
  if (kind !== 'Ingress' || !annotation) return undefined;

  const requested = `${missing}; its annotation ${annotation} asks cert-manager for it`;
  if (sources.namespacedResources.some(({ group }) => group === 'cert-manager.io'))
    return cause(
      'certificate-unusable',
      requested,
      `find out why none is issued: kubectl describe certificates -n ${metadata.namespace}`,
    );

  const fix = 'install cert-manager, or let the cluster order it: replace that annotation with kubernetes.io/tls-acme: "true"';
  return cause('certificate-unusable', `${requested}, but cert-manager's CRDs are not installed`, fix);
}
