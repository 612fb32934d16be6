/** Names the Secrets and ConfigMaps that a server of all Gateways needs, as `NAMESPACE/NAME`. Pure. */

import { referenceKey } from '../finders.ts';
import { clientCheckAt } from './clients.ts';
import { type GatewayView, isPermitted, ownGateways, targetOf } from './view.ts';

type Seen = Pick<GatewayView, 'classes' | 'gateways' | 'listenerSets' | 'grants' | 'policies'>;

export interface GatewayReferences {
  /** Only those that the listeners may use. */
  secrets: Set<string>;
  configMaps: Set<string>;
}

export function gatewayReferences(seen: Seen): GatewayReferences {
  const view = seen as GatewayView;
  const gateways = ownGateways(view);
  const owners = gateways.flatMap((gateway) => [
    { kind: 'Gateway', owner: gateway },
    ...view.listenerSets
      .filter(({ spec }) => spec.parentRef.name === gateway.metadata.name)
      .map((owner) => ({ kind: 'ListenerSet', owner })),
  ]);
  const secrets = owners.flatMap(({ kind, owner: { metadata, spec } }) => {
    const namespace = metadata.namespace ?? '';
    const identity = 'tls' in spec ? (spec.tls?.backend?.clientCertificateRef ?? []) : [];
    const shown = spec.listeners.flatMap(({ tls }) => tls?.certificateRefs ?? []).concat(identity);
    const targets = shown.map((one) => targetOf(one, 'Secret', namespace));
    return targets.filter((to) => to.kind === 'Secret' && to.group === '' && isPermitted(view, { kind, namespace }, to));
  });
  const configMaps =
    gateways.length === 0
      ? []
      : view.policies.flatMap(({ metadata, spec }) =>
          (spec.validation.caCertificateRefs ?? []).flatMap(({ kind, name }) =>
            kind === 'ConfigMap' ? referenceKey(metadata.namespace ?? '', name) : [],
          ),
        );
  const caCertificates = gateways.flatMap(({ metadata, spec }) => {
    const namespace = metadata.namespace ?? '';
    const targets = spec.listeners
      .flatMap(({ port }) => clientCheckAt({ spec }, port)?.caCertificateRefs ?? [])
      .map((one) => targetOf(one, 'ConfigMap', namespace));
    return targets.filter((to) => to.kind === 'ConfigMap' && isPermitted(view, { kind: 'Gateway', namespace }, to));
  });
  const ofGateways = caCertificates.flatMap(({ namespace, name }) => referenceKey(namespace, name));
  return {
    secrets: new Set(secrets.flatMap(({ namespace, name }) => referenceKey(namespace, name))),
    configMaps: new Set([...configMaps, ...ofGateways]),
  };
}
