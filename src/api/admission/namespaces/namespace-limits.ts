/**
 * Makes ResourceQuotas and LimitRanges hold on all peers at once. Their writes give the namespace a new revision, and the writes
 * that they limit are conditional on it. A peer that has not applied the new limit yet must therefore plan its write again.
 */
import { namespaceKey } from '../../objects/stored-objects.ts';
import { isAbout, isPodResize } from '../lookups.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';

const limits = ['resourcequotas', 'limitranges'];
/** Kinds whose usage can grow by an update. */
const growing = ['pods', 'services', 'persistentvolumeclaims'];

const setsLimit = (request: AdmissionRequest): boolean =>
  limits.some((plural) => isAbout(request, '', plural, ['CREATE', 'UPDATE']));

export const mayGrowUsage = (request: AdmissionRequest): boolean =>
  isPodResize(request) || growing.some((plural) => isAbout(request, '', plural, ['UPDATE']));

/** Creations have the condition already: see namespace-lifecycle.ts. */
export const namespaceLimits: AdmissionPlugin = {
  name: 'NamespaceLimits',
  handles: (request) => setsLimit(request) || mayGrowUsage(request),
  validate(request, { store }) {
    const record = store.get(namespaceKey(request.target.namespace ?? ''));
    if (!record) return;
    const { key, modRevision, value } = record;
    if (request.operation === 'UPDATE') request.with.conditions.push({ key, modRevision });
    if (setsLimit(request)) request.with.operations.push({ type: 'put', key, value });
  },
};
