/** Ingress: routes requests from outside the cluster to services. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Ingress } from '../../../machinery/kinds/kind-types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { isDns1123Label, isDns1123Subdomain, isPathSegment, isPortName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { classAnnotation } from '../../../routing/class-name.ts';
import { checkEach } from '../../objects/check-each.ts';
import { ageColumn, column, firstOf, nameColumn } from '../../objects/columns.ts';
import {
  checkName,
  checkOneOf,
  checkPortNumber,
  externalOnly,
  invalidValue,
  invalidWhen,
  required,
} from '../../objects/field-errors.ts';
import { oldVersion } from '../old-versions.ts';
import { currentIngress, oldIngress } from './ingress-versions.ts';
import { formatAddresses } from './service.ts';
import { validateBalancerAddress } from './service-validation.ts';

type Spec = NonNullable<Ingress['spec']>;
type Backend = NonNullable<Spec['defaultBackend']>;
type Path = NonNullable<NonNullable<Spec['rules']>[number]['http']>['paths'][number];

const pathTypes = ['Exact', 'ImplementationSpecific', 'Prefix'];
const hostsShown = 3;
const old = { toStorage: currentIngress, fromStorage: oldIngress, use: 'networking.k8s.io/v1 Ingress' };
/** Forbidden in paths of the types Exact and Prefix. */
const forbiddenParts = ['//', '/./', '/../', '%2f', '%2F'];
const forbiddenEnds = ['/..', '/.'];

export const ingressKind: KindDefinition<Ingress> = {
  group: 'networking.k8s.io',
  kind: 'Ingress',
  plural: 'ingresses',
  shortNames: ['ing'],
  namespaced: true,
  versions: [
    { name: 'v1', schema: 'networking.v1.Ingress' },
    oldVersion('networking.k8s.io/v1beta1 Ingress', ['1.19', '1.22'], old),
    oldVersion('extensions/v1beta1 Ingress', ['1.14', '1.22'], old),
  ],
  hasStatus: true,
  initialStatus: { loadBalancer: {} },

  setDefaults(ingress) {
    ingress.spec ??= {};
    ingress.status ??= {};
    ingress.status.loadBalancer ??= {};
  },

  validate: ({ spec }) => validateSpec(spec ?? {}),
  validateCreate({ metadata, spec }) {
    const annotated = metadata.annotations?.[classAnnotation];
    if (annotated === undefined || annotated === (spec?.ingressClassName ?? annotated)) return [];
    const detail = 'must match `ingressClassName` when both are specified';
    return externalOnly([invalidValue(`annotations.${classAnnotation}`, annotated, detail)]);
  },
  validateStatusUpdate: ({ status }) =>
    externalOnly(checkEach(status?.loadBalancer?.ingress, 'status.loadBalancer.ingress', validateBalancerAddress)),
  warnings({ metadata, spec }, previous) {
    if (previous || !(classAnnotation in (metadata.annotations ?? {})) || spec?.ingressClassName != null) return [];
    return [`annotation "${classAnnotation}" is deprecated, please use 'spec.ingressClassName' instead`];
  },

  columns: [
    nameColumn,
    column('Class', ({ spec }) => spec?.ingressClassName ?? '<none>', 'The name of the IngressClass.'),
    column('Hosts', hostsCell, 'The host names of its rules.'),
    column('Address', ({ status }) => formatAddresses(status?.loadBalancer?.ingress), 'The addresses at which it is served.'),
    column('Ports', ({ spec }) => (spec?.tls?.length ? '80, 443' : '80'), 'Ports on which it is served.'),
    ageColumn,
  ],
};

function hostsCell({ spec }: Ingress): string {
  const hosts = (spec?.rules ?? []).flatMap(({ host }) => (host ? [host] : []));
  return firstOf(hosts, hostsShown, '*');
}

function validateSpec({ ingressClassName, defaultBackend, rules = [], tls = [] }: Spec): FieldError[] {
  const errors: FieldError[] = [];
  if (rules.length === 0 && !defaultBackend) {
    errors.push(invalidValue('spec', null, 'either `defaultBackend` or `rules` must be specified'));
  }
  if (defaultBackend) pushAll(errors, validateBackend(defaultBackend, 'spec.defaultBackend'));
  for (const [index, { host, http }] of rules.entries()) {
    const path = `spec.rules[${index}]`;
    if (host && /^\d+(\.\d+){3}$/.test(host))
      errors.push(invalidValue(`${path}.host`, host, 'must be a DNS name, not an IP address'));
    else if (host) pushAll(errors, validateHost(host, `${path}.host`));
    if (!http) continue;
    if (!http.paths?.length) errors.push(required(`${path}.http.paths`));
    pushAll(errors, checkEach(http.paths, `${path}.http.paths`, validatePath));
  }
  for (const [index, { hosts = [], secretName }] of tls.entries()) {
    pushAll(errors, checkEach(hosts, `spec.tls[${index}].hosts`, validateHost));
    if (secretName) errors.push(...invalidWhen(`spec.tls[${index}].secretName`, secretName, isDns1123Subdomain));
  }
  if (ingressClassName != null) errors.push(...invalidWhen('spec.ingressClassName', ingressClassName, isDns1123Subdomain));
  return errors;
}

function validateHost(host: string, path: string): FieldError[] {
  if (!host.includes('*')) return invalidWhen(path, host, isDns1123Subdomain);
  if (host.startsWith('*.') && isDns1123Subdomain(host.slice(2)).length === 0) return [];
  const detail =
    "a wildcard DNS-1123 subdomain must start with '*.', followed by a valid DNS subdomain, which must consist of lower case alphanumeric characters, '-' or '.' and end with an alphanumeric character (e.g. '*.example.com', regex used for validation is '\\*\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')";
  return [invalidValue(path, host, detail)];
}

function validatePath({ path = '', pathType, backend }: Path, at: string): FieldError[] {
  const errors: FieldError[] = [];
  if (!pathType) errors.push(required(`${at}.pathType`, 'pathType must be specified'));
  else errors.push(...checkOneOf(`${at}.pathType`, pathType, pathTypes));
  if (pathType === 'Exact' || pathType === 'Prefix') {
    if (!path.startsWith('/')) errors.push(invalidValue(`${at}.path`, path, 'must be an absolute path'));
    for (const part of forbiddenParts) {
      if (path.includes(part)) errors.push(invalidValue(`${at}.path`, path, `must not contain '${part}'`));
    }
    for (const end of forbiddenEnds) {
      if (path.endsWith(end)) errors.push(invalidValue(`${at}.path`, path, `cannot end with '${end}'`));
    }
  } else if (path && !path.startsWith('/')) {
    errors.push(invalidValue(`${at}.path`, path, 'must be an absolute path'));
  }
  return [...errors, ...validateBackend(backend ?? {}, `${at}.backend`)];
}

export function validateTypedReference({ apiGroup, kind, name }: NonNullable<Backend['resource']>, path: string): FieldError[] {
  return [
    ...(apiGroup == null ? [] : invalidWhen(`${path}.apiGroup`, apiGroup, isDns1123Subdomain)),
    ...checkName(`${path}.kind`, kind, isPathSegment),
    ...checkName(`${path}.name`, name, isPathSegment),
  ];
}

function validateBackend({ service, resource }: Backend, path: string): FieldError[] {
  if (service && resource) return [invalidValue(path, '', 'cannot set both resource and service backends')];
  if (!service) {
    if (!resource) return [invalidValue(path, '', 'resource or service backend is required')];
    return validateTypedReference(resource, `${path}.resource`);
  }
  const errors = checkName(`${path}.service.name`, service.name, isDns1123Label);
  const { name, number } = service.port ?? {};
  if (name && number) return [...errors, invalidValue(path, '', 'cannot set both port name & port number')];
  if (name) return [...errors, ...invalidWhen(`${path}.service.port.name`, name, isPortName)];
  if (!number) return [...errors, required(path, 'port name or number is required')];
  return [...errors, ...checkPortNumber(`${path}.service.port.number`, number)];
}
