/**
 * Admission: whoever gives a pod more than its spec shows, by Compose's label or annotation, needs the verb `use` on that
 * permission. Controllers have it, so templates are checked too. What an object already has stays allowed.
 */

import type { KubeObject, Pod } from '../../../machinery/kinds/types.ts';
import { type PermissionUse, permissionUses } from '../../../machinery/pods/compose-permissions.ts';
import type { StoreReader } from '../../../store/types.ts';
import { storedObject } from '../../objects/lookups.ts';
import { admissionSettings } from '../admission-settings.ts';
import { isAbout, refusal } from '../lookups.ts';
import { templateIn, templatePathOf } from '../pod-templates.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';

const group = 'kontiki.io';
const resource = 'composepermissions';

/** Writes of the status can change labels and annotations too. */
const podSubresources = ['', 'status', 'ephemeralcontainers'];

const isPod = (request: AdmissionRequest) =>
  podSubresources.some((subresource) => isAbout(request, '', 'pods', ['CREATE', 'UPDATE'], subresource));
const isBinding = (request: AdmissionRequest) => isAbout(request, '', 'pods', ['CREATE'], 'binding');

/** StatusError 403. */
export const composePermissionCheck: AdmissionPlugin = {
  name: 'ComposePermissions',
  handles: (request) => isPod(request) || isBinding(request) || templatePathOf(request) !== undefined,
  validate(request, { store, access }) {
    const added = isBinding(request) ? addedByBinding(request, store) : addedUses(request, request.oldObject, request.object);
    if (added.length === 0) return;

    const { user, namespace } = request.target;
    const enabled = admissionSettings(request, store).composePermissions;
    for (const { permission, what, exceedsSpec } of added) {
      const need = `${what} needs the Compose permission ${permission}`;
      if (!enabled.includes(permission)) {
        throw refusal(request, `${need}, which is not in the cluster setting admission.composePermissions`);
      }
      if (exceedsSpec && !access.authorizer.decide({ user, verb: 'use', group, resource, name: permission, namespace }).allowed) {
        throw refusal(request, `${need}: ask an administrator for a role with the verb use on ${resource}.${group}`);
      }
    }
  },
};

function addedUses(request: AdmissionRequest, before: KubeObject | undefined, after: KubeObject | undefined): PermissionUse[] {
  const usesOf = (object: KubeObject | undefined) => {
    const template = templateIn(request, object);
    return template?.metadata ? permissionUses(template as Pod) : [];
  };
  const wanted = usesOf(after);
  if (wanted.length === 0) return [];

  const held = usesOf(before);
  return wanted.filter((use) => !held.some(({ what, exceedsSpec }) => what === use.what && (exceedsSpec || !use.exceedsSpec)));
}

/** A Binding's labels and annotations are copied to its pod. */
function addedByBinding(request: AdmissionRequest, store: StoreReader): PermissionUse[] {
  const { labels, annotations } = (request.object as KubeObject).metadata;
  const { namespace, name } = request.target;
  const pod = (labels || annotations) && storedObject<Pod>(store, 'core/pods', `${namespace}/${name}`);
  if (!pod) return [];

  const metadata = {
    name,
    labels: { ...pod.metadata.labels, ...labels },
    annotations: { ...pod.metadata.annotations, ...annotations },
  };
  return addedUses(request, pod, { ...pod, metadata });
}
