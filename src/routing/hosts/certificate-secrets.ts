/** The Secrets with the certificates that each kind of route presents to clients. Pure. */

import type { KubeObject } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { referenceKey } from '../finders.ts';
import { gateways, listenerSets } from '../gateway/resources.ts';
import type { Gateway, ListenerSet } from '../gateway/types.ts';
import { targetOf } from '../gateway/view.ts';
import { readable } from '../readable.ts';
import { ingressRoutes } from '../traefik/types.ts';

interface CertificateUser {
  resource: r.Resource;
  /** As `NAMESPACE/NAME`. */
  secretsOf: (object: KubeObject) => string[];
}

const user = <T extends KubeObject>(resource: r.Resource<T>, secretsOf: (object: T) => string[]): CertificateUser => ({
  resource,
  secretsOf: (object) => readable(resource, [object as T]).flatMap(secretsOf),
});

const beside = ({ metadata }: KubeObject, name: string | undefined) => referenceKey(metadata.namespace ?? '', name);

function ofListeners({ metadata, spec }: Gateway | ListenerSet): string[] {
  return spec.listeners
    .flatMap(({ tls }) => tls?.certificateRefs ?? [])
    .map((reference) => targetOf(reference, 'Secret', metadata.namespace ?? ''))
    .filter(({ group, kind }) => group === '' && kind === 'Secret')
    .flatMap(({ namespace, name }) => referenceKey(namespace, name));
}

export const certificateUsers: readonly CertificateUser[] = [
  user(r.ingresses, (ingress) => (ingress.spec?.tls ?? []).flatMap(({ secretName }) => beside(ingress, secretName))),
  ...ingressRoutes.map((resource) => user(resource, (route) => beside(route, route.spec?.tls?.secretName))),
  user(gateways, ofListeners),
  user(listenerSets, ofListeners),
];
