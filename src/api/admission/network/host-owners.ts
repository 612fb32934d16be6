/** Admission: warns when an object uses a host of another namespace, or refuses it. Kubernetes has no such check. */

import type { KubeObject } from '../../../machinery/kinds/types.ts';
import * as r from '../../../machinery/resources/resources.ts';
import * as g from '../../../routing/gateway/resources.ts';
import { HostIndex, namesOf, type SharedHost, sharedHostMessages, takenHosts } from '../../../routing/hosts/shared-hosts.ts';
import { localNameOf } from '../../../routing/local-name.ts';
import { ingressRoutes } from '../../../routing/traefik/types.ts';
import { storedHostUses } from '../../objects/stored-hosts.ts';
import { admissionSettings } from '../admission-settings.ts';
import { isAbout, refusal, warn } from '../lookups.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';

const withHosts: readonly r.Resource[] = [
  r.ingresses,
  r.services,
  ...ingressRoutes,
  g.gateways,
  g.listenerSets,
  ...g.routeResources,
];
const plurals = new Set(withHosts.map(({ resource }) => resource));

/** Of two namespaces that add one host at once, this key makes the second see the first. */
const lockKey = '/claims/hosts';

const resourceOf = (request: AdmissionRequest) =>
  withHosts.find(({ group, resource }) => isAbout(request, group, resource, ['CREATE', 'UPDATE']));

/** StatusError 403 if `admission.sharedHosts` is `refuse`, and the write adds a host that another namespace owns. */
export const hostOwners: AdmissionPlugin = {
  name: 'HostOwners',
  handles: (request) => plurals.has(request.target.resolved.kind.plural),
  validate(request, { store, access }) {
    const resource = resourceOf(request);
    const object = request.object as KubeObject;
    if (!resource || (resource === r.services && !localNameOf(object))) return;

    // A solver gets its namespace a certificate for the host. cert-manager may write in the owner's namespace anyway.
    const isTrustedSolver = ({ own, other }: SharedHost) => {
      const { user } = request.target;
      const { namespace } = other.object.metadata;
      const { group, resource } = r.ingresses;
      return own.isSolver === true && access.authorizer.decide({ user, verb: 'create', group, resource, namespace }).allowed;
    };
    const after = storedHostUses(store, { resource, object });

    if (admissionSettings(request, store).sharedHosts === 'refuse') {
      const taken = takenHosts(storedHostUses(store), after).find((shared) => !isTrustedSolver(shared));
      if (taken) throw refusal(request, refusalText(taken));

      request.with.conditions.push({ key: lockKey, modRevision: store.get(lockKey)?.modRevision ?? 0 });
      request.with.operations.push({ type: 'put', key: lockKey, value: Buffer.from(object.metadata.uid ?? '') });
    }

    const shared = new HostIndex(after).sharedBy(object).filter((one) => !isTrustedSolver(one));
    for (const message of sharedHostMessages(shared)) warn(request, message);
  },
};

function refusalText(taken: SharedHost): string {
  const { host, other } = namesOf(taken);
  const fix = 'use another host, or add the rule in that namespace';
  return `host ${host} belongs to ${other}, and the cluster setting admission.sharedHosts is refuse: ${fix}`;
}
