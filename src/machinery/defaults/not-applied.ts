/** Finds for `upgrade check` the objects of which nodes leave something out. */
import { keyOf } from '../client/informer.ts';
import { headlessKeyOf } from '../network/compose-services.ts';
import { serviceKeyOf } from '../network/slice-labels.ts';
import { localHostsProblem } from '../network-checks/local-names.ts';
import { hostPortProblem } from '../network-checks/pods.ts';
import { checkPolicy, policyEntriesMax } from '../network-checks/policies.ts';
import { entriesOfService, ServiceLimit } from '../network-checks/service-limit.ts';
import { checkService, checkSlice } from '../network-checks/services.ts';
import * as r from '../resources/resources.ts';
import { anyOf, type Finder, objects, workloads } from './survey.ts';

const services: Finder = async (survey) => {
  const checkedSlices = (await survey.list(r.endpointSlices)).map((slice) => checkSlice(slice).object);
  const slices = Map.groupBy(checkedSlices, serviceKeyOf);
  const checked = (await survey.list(r.services)).map((service) => checkService(service).object);

  const limit = new ServiceLimit();
  limit.update(checked.map((one) => [keyOf(one), entriesOfService(one, slices.get(headlessKeyOf(one) ?? keyOf(one)) ?? [])]));
  return objects(r.services, (service) => checkService(service).problem || limit.isLeftOut(keyOf(service)))(survey);
};

/** The pods of all of a namespace's policies may meet on one node. */
const policies: Finder = async (survey) => {
  const totals = new Map<string | undefined, number>();
  for (const policy of await survey.list(r.networkPolicies)) {
    const { namespace } = policy.metadata;
    totals.set(namespace, (totals.get(namespace) ?? 0) + checkPolicy(policy).entries);
  }

  const isCrowded = (namespace: string | undefined) => (totals.get(namespace) ?? 0) > policyEntriesMax;
  return objects(r.networkPolicies, (policy) => checkPolicy(policy).problem || isCrowded(policy.metadata.namespace))(survey);
};

export const notFullyApplied: Finder = anyOf(
  services,
  policies,
  objects(r.endpointSlices, (slice) => checkSlice(slice).problem),
  objects(r.ingresses, localHostsProblem),
  workloads(hostPortProblem),
);
