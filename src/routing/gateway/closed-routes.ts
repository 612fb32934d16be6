/** What Gateway routes serve and close. As in the proxy, each dedicated address is routed apart. Pure. */
import type { ClosingObject, ServedObject } from '../closed-objects.ts';
import { scopeOf } from '../dedicated-addresses.ts';
import { closedBy } from '../outcomes.ts';
import { refusedWhole } from '../unreadable.ts';
import { gatewayRouting } from './routing.ts';
import { type GatewayView, ownGateways } from './view.ts';

export function servedAndClosing(view: GatewayView): { served: ServedObject[]; closing: ClosingObject[] } {
  const served: ServedObject[] = [];
  const closing: ClosingObject[] = [];
  const byScope = Map.groupBy(ownGateways(view), (one) => (view.isDedicated?.(one) ? scopeOf(one) : undefined));

  for (const [scope, gateways] of byScope) {
    const { routing, routes } = gatewayRouting({ ...view, gateways });
    const namespaces = new Map<string, string>(routing.backends.map(({ name, namespace }) => [name, namespace]));
    const namespaceOf = (backend: string) => namespaces.get(backend) ?? '';

    for (const { kind, route: object, refused, served: own } of routes) {
      served.push({ kind, object, scope, routes: own, namespaceOf });
      closing.push({ kind, object, scope, closes: closedBy(refused) });
    }
    for (const { kind, object } of view.unreadable ?? [])
      closing.push({ kind, object, scope, closes: closedBy([refusedWhole(kind, object)]) });
  }
  return { served, closing: closing.filter(({ closes }) => closes.length > 0) };
}
