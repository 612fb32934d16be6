/**
 * Admission of ResourceClaims: authorizes admin access, device allocation, and drivers' device status updates. Source: Kubernetes
 * documentation, "Dynamic Resource Allocation" and "Hardening Guide".
 */
import type { ResourceClaim, ResourceClaimTemplate } from '../../../machinery/kinds/device-types.ts';
import { devicesGroup } from '../../../machinery/resources/resources.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { notPermitted } from '../../objects/field-errors.ts';
import { storedObject } from '../../objects/lookups.ts';
import { invalidObject } from '../../objects/refused-object.ts';
import { nodeNameOf } from '../../requests/authorization.ts';
import type { User } from '../../requests/user.ts';
import { isAbout } from '../lookups.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';

type Status = NonNullable<ResourceClaim['status']>;

const adminLabel = 'resource.kubernetes.io/admin-access';
const nodeNameExtra = 'authentication.kubernetes.io/node-name';
/** Kubernetes checks the request's verb; in practice a role with one of these has both. */
const changing = ['update', 'patch'];

/** StatusError 422 unless the namespace allows admin access. */
export const deviceAdminAccess: AdmissionPlugin = {
  name: 'DeviceAdminAccess',
  handles: (request) =>
    isAbout(request, devicesGroup, 'resourceclaims', ['CREATE']) ||
    isAbout(request, devicesGroup, 'resourceclaimtemplates', ['CREATE']) ||
    isClaimStatus(request),
  validate(request, context) {
    const field = adminField(request);
    if (!field) return;
    const namespace = storedObject(context.store, 'core/namespaces', `${request.target.namespace}`);
    if (namespace?.metadata.labels?.[adminLabel] === 'true') return;
    const detail = `admin access to devices requires the \`${adminLabel}: true\` label on the containing namespace`;
    throw refused(request, field, detail);
  },
};

/** StatusError 422 unless the user may change these parts of a claim's status. */
export const deviceClaimStatus: AdmissionPlugin = {
  name: 'DeviceClaimStatus',
  handles: isClaimStatus,
  validate(request, context) {
    const next = (request.object as ResourceClaim).status ?? {};
    const before = (request.oldObject as ResourceClaim).status ?? {};
    const { user, namespace, name } = request.target;
    const may = (subresource: string, verbs: string[], what: { namespace?: string; name: string }) =>
      verbs.some(
        (verb) =>
          context.access.authorizer.decide({ user, verb, group: devicesGroup, resource: 'resourceclaims', subresource, ...what })
            .allowed,
      );
    const same =
      sameJson(next.allocation ?? null, before.allocation ?? null) && sameJson(next.reservedFor ?? [], before.reservedFor ?? []);
    if (!same && !may('binding', changing, { ...(namespace === undefined ? {} : { namespace }), name })) {
      const detail = `changing status.allocation or status.reservedFor requires "update" or "patch" permission on "resourceclaims/binding"`;
      throw refused(request, 'status', detail);
    }
    const node = nodeOf(user);
    for (const driver of changedDrivers(next, before)) {
      const verbs = (where: string) => changing.map((verb) => `${where}:${verb}`);
      const isNear = node !== undefined && (isOn(next, node) || isOn(before, node));
      if (isNear && may('driver', verbs('associated-node'), { name: driver })) continue;
      if (may('driver', verbs('arbitrary-node'), { name: driver })) continue;
      const wanted = isNear ? 'associated-node:update' : 'arbitrary-node:update';
      const detail = `changing status.devices of driver ${JSON.stringify(driver)} requires "${wanted}" permission on "resourceclaims/driver"`;
      throw refused(request, 'status.devices', detail);
    }
  },
};

export function isClaimStatus(request: AdmissionRequest): boolean {
  return isAbout(request, devicesGroup, 'resourceclaims', ['UPDATE'], 'status');
}

const refused = ({ target }: AdmissionRequest, field: string, detail: string) =>
  invalidObject(target.resolved.kind, target.name, [notPermitted(field, detail)]);

/** The first field that requests or grants admin access. */
function adminField(request: AdmissionRequest): string | undefined {
  if (isClaimStatus(request)) {
    const [next, before] = [request.object, request.oldObject].map((object) => (object as ResourceClaim).status?.allocation);
    const index = next?.devices?.results?.findIndex(({ adminAccess }) => adminAccess) ?? -1;
    return before || index < 0 ? undefined : `status.allocation.devices.results[${index}].adminAccess`;
  }
  const { spec } = request.object as ResourceClaim | ResourceClaimTemplate;
  const { devices } = 'spec' in spec ? spec.spec : spec;
  const index = devices?.requests?.findIndex(({ exactly }) => exactly?.adminAccess) ?? -1;
  return index < 0 ? undefined : `spec.devices.requests[${index}].adminAccess`;
}

/** The node of an agent, or of a service account's pod. */
const nodeOf = (user: User): string | undefined => nodeNameOf(user) ?? user.extra?.[nodeNameExtra]?.[0];

function changedDrivers(next: Status, before: Status): Set<string> {
  const texts = (status: Status) => (status.devices ?? []).map((device) => [device.driver, JSON.stringify(device)] as const);
  const [now, then] = [texts(next), texts(before)];
  const missingIn = (others: typeof now, all: typeof now) => {
    const known = new Set(others.map(([, text]) => text));
    return all.filter(([, text]) => !known.has(text)).map(([driver]) => driver);
  };
  return new Set([...missingIn(then, now), ...missingIn(now, then)]);
}

/** Whether the devices are local to this node. */
function isOn({ allocation }: Status, node: string): boolean {
  const terms = allocation?.nodeSelector?.nodeSelectorTerms ?? [];
  return terms.some(({ matchFields = [], matchExpressions = [] }) =>
    [...matchFields, ...matchExpressions].some(
      ({ key, operator, values }) =>
        (key === 'metadata.name' || key === 'kubernetes.io/hostname') && operator === 'In' && values?.includes(node),
    ),
  );
}
