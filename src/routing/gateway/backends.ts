/** Resolves a rule's Services and their backend protocols. Pure. */
import { asName, type Name } from '../checked.ts';
import type { BackendOptions } from '../model.ts';
import { unavailableText } from '../problems.ts';
import { type PolicyUse, trustFor } from './policies.ts';
import type { BackendReference } from './types.ts';
import type { Verdict } from './view.ts';
import { type GatewayView, isPermitted } from './view.ts';

export interface FoundService {
  namespace: Name;
  service: Name;
  port: number;
  backendOptions: BackendOptions;
}

/** The service, or why there is none. Its clients then get status 500. */
export function serviceOf(
  view: GatewayView,
  from: { kind: string; namespace: string },
  { group = '', kind = 'Service', name, namespace = from.namespace, port = 0 }: BackendReference,
  policies: readonly PolicyUse[],
): FoundService | Verdict {
  const verdict = (reason: string, message: string) => ({ reason, message });
  if (group !== '' || kind !== 'Service')
    return verdict('InvalidKind', `Only Services are supported as backends, not ${kind} ${name}`);
  if (!isPermitted(view, from, { group, kind, namespace, name })) {
    return verdict(
      'RefNotPermitted',
      `No ReferenceGrant in ${namespace} allows ${from.kind}s in ${from.namespace} to reference Service ${name}`,
    );
  }
  const found = view.service(namespace, name);
  const isOwn = namespace === from.namespace;
  const notFound = (why: string) =>
    verdict('BackendNotFound', isOwn ? `Service ${namespace}/${name} ${why}` : unavailableText(namespace, name, port));
  if (!found) return notFound('does not exist');
  if (found.spec?.type === 'ExternalName') {
    return verdict('BackendNotFound', `Service ${namespace}/${name} is of type ExternalName, which routes cannot use`);
  }
  const served = found.spec?.ports?.find((one) => one.port === port);
  if (!served) return notFound(`has no port ${port}`);
  const trust = trustFor(policies, namespace, name, served.name);
  if (trust && 'reason' in trust) return trust;
  const h2 = served.appProtocol === 'kubernetes.io/h2c' || from.kind === 'GRPCRoute';
  const protocol = trust ? (h2 ? 'h2' : 'https') : h2 ? 'h2c' : undefined;
  return {
    namespace: asName(namespace),
    service: asName(name),
    port,
    backendOptions: { ...(protocol ? { protocol } : {}), ...(trust ? { trust } : {}) },
  };
}
