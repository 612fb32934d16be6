/** The routing that a node computes from objects of all kinds, as its informers would pass them on. */
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import { nodeRouting } from '../../../src/network/ingress/node-routing.ts';
import type { GatewayView } from '../../../src/routing/gateway/view.ts';
import { ingressController } from '../../../src/routing/ingress/classes.ts';
import type { Routing } from '../../../src/routing/model.ts';
import { readable } from '../../../src/routing/readable.ts';
import { view } from './gateway/gateway-view.ts';

export const classes = [
  {
    kind: 'IngressClass',
    metadata: { name: 'kontiki', annotations: { 'ingressclass.kubernetes.io/is-default-class': 'true' } },
    spec: { controller: ingressController },
  },
];

/** By default, no Service exists. */
export function routingOfNode(objects: readonly KubeObject[], service: GatewayView['service'] = () => undefined): Routing {
  const ofKind = (kind: string) => objects.filter((one) => one.kind === kind);
  const read = (kind: string) => readable({ kind }, ofKind(kind)) as never[];
  const unreadable = (kind: string) => ofKind(kind).filter((one) => readable({ kind }, [one]).length === 0);
  const middlewares = read('Middleware');

  return nodeRouting({
    ...{ classes, servedClasses: classes, ingresses: ofKind('Ingress'), solvesChallenges: false },
    referred: {
      traefik: {
        routes: read('IngressRoute'),
        unreadableRoutes: unreadable('IngressRoute'),
        middlewares,
        options: read('TLSOption'),
      },
      kong: { plugins: read('KongPlugin'), clusterPlugins: read('KongClusterPlugin'), consumers: [], classes: [] },
    },
    view: {
      ...view(read('Gateway'), { HTTPRoute: read('HTTPRoute'), GRPCRoute: read('GRPCRoute') }),
      service,
      middlewares,
      unreadable: ['HTTPRoute', 'GRPCRoute'].flatMap((kind) => unreadable(kind).map((object) => ({ kind, object }))),
    },
  } as never).routing;
}
