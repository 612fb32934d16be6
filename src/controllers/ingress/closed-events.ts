/** Records an Event on each Ingress and route that is closed for the access rule of another one, of any kind. */
import type { EventRecorder } from '../../machinery/client/events.ts';
import type { Ingress, IngressClass } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { type ClosingObject, closedObjects, type ServedObject } from '../../routing/closed-objects.ts';
import { annotatedRequest, scopeOf } from '../../routing/dedicated-addresses.ts';
import { servedAndClosing } from '../../routing/gateway/closed-routes.ts';
import type { GatewayView } from '../../routing/gateway/view.ts';
import { ownClassOf } from '../../routing/ingress/classes.ts';
import { routingOf } from '../../routing/ingress/routing.ts';
import { ownClassOfRoute } from '../../routing/ingress/traefik-classes.ts';
import type { ClaimedHost, RoutingProblem } from '../../routing/problems.ts';
import { traefikRouting } from '../../routing/traefik/routing.ts';
import type { TraefikView } from '../../routing/traefik/view.ts';

interface RouteObjects {
  classes: readonly IngressClass[];
  ingresses: readonly Ingress[];
  traefik: TraefikView;
  gateways: GatewayView;
}

const noSecret = () => undefined;

export class ClosedEvents {
  readonly #recorder: Pick<EventRecorder, 'record'>;
  /** The hosts that Ingresses and IngressRoutes close, by UID. Their readers have the Secrets, so they note them here. */
  readonly #closes = new Map<string | undefined, readonly ClaimedHost[]>();
  /** The message that still applies, by UID. */
  #reported = new Map<string | undefined, string>();
  #hasClosing = false;

  constructor(recorder: Pick<EventRecorder, 'record'>) {
    this.#recorder = recorder;
  }

  /** Notes the problems of one object. Returns whether a new report is needed. */
  update({ metadata: { uid } }: KubeObject, problems: readonly RoutingProblem[]): boolean {
    // Thousands of problems may share one list.
    const closes = [...new Set(problems.map(({ closes }) => closes))].flatMap((hosts) => hosts ?? []);
    if (closes.length > 0) this.#closes.set(uid, closes);
    else this.#closes.delete(uid);
    return this.#hasClosing || closes.length > 0;
  }

  report({ classes, ingresses, traefik, gateways }: RouteObjects): void {
    const ofClasses = [
      ...ingresses.map((object) => ({
        kind: 'Ingress',
        object,
        ownClass: ownClassOf(object, classes),
        read: () => routingOf([object], noSecret, gateways.service, { traefik }).routes,
      })),
      ...[...traefik.routes, ...(traefik.unreadableRoutes ?? [])].map((object) => ({
        kind: 'IngressRoute',
        object,
        ownClass: ownClassOfRoute(object, classes),
        read: () =>
          traefikRouting({ ...traefik, routes: traefik.routes.filter((one) => one === object) }, noSecret, gateways.service)
            .routes,
      })),
    ].flatMap(({ ownClass, ...one }) => (ownClass ? { ...one, scope: annotatedRequest(ownClass) && scopeOf(ownClass) } : []));

    const present = new Set(ofClasses.map(({ object }) => object.metadata.uid));
    for (const uid of this.#closes.keys()) if (!present.has(uid)) this.#closes.delete(uid);

    const ofGateways = servedAndClosing(gateways);
    const closing: ClosingObject[] = [
      ...ofClasses
        .map((one) => ({ ...one, closes: this.#closes.get(one.object.metadata.uid) ?? [] }))
        .filter(({ closes }) => closes.length > 0),
      ...ofGateways.closing,
    ];
    this.#hasClosing = closing.length > 0;

    const namespaces = new Set(closing.map(({ object }) => object.metadata.namespace));
    const served: ServedObject[] = ofClasses
      .filter(({ object }) => namespaces.has(object.metadata.namespace))
      .map((one) => ({ ...one, routes: one.read() }));

    const before = this.#reported;
    this.#reported = new Map();
    for (const [object, message] of closedObjects([...served, ...ofGateways.served], closing)) {
      this.#reported.set(object.metadata.uid, message);
      if (before.get(object.metadata.uid) !== message) this.#recorder.record(object, 'Warning', 'AccessClosed', message);
    }
  }
}
