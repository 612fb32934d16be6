/** Serves the alerts that the caller may see. */
import type { ActiveAlertList, AlertObject, FiringAlert } from '../../machinery/diagnosis/active-alerts.ts';
import type { Authorizer } from '../requests/authorization.ts';
import type { OwnPath } from '../requests/types.ts';
import type { User } from '../requests/user.ts';

export function alertsRoute(authorizer: Authorizer, alerts: () => Promise<FiringAlert[]>): OwnPath {
  return {
    async get(user, query): Promise<ActiveAlertList> {
      const namespace = query.get('namespace');
      const inScope = (await alerts()).filter(({ object }) => !namespace || !object || object.namespace === namespace);

      // Alerts without an object name backup targets, repositories and users, so they need the permission of `kontiki alert list`.
      const isAdmin = authorizer.decidePath({ user, verb: 'post', path: '/kontiki/control' }).allowed;
      const visible = inScope.filter(({ object }) => (object ? maySee(authorizer, user, object) : isAdmin));
      return { items: visible.map(({ undiagnosed, ...alert }) => (isAdmin ? alert : { ...alert, ...undiagnosed })) };
    },
  };
}

function maySee(authorizer: Authorizer, user: User, object: AlertObject): boolean {
  const logs = { group: '', resource: 'pods', subresource: 'log', namespace: object.namespace };
  return [object, logs].every((target) => authorizer.decide({ user, verb: 'get', ...target }).allowed);
}
