/** NetworkPolicy: which connections pods allow. */

import type { KindDefinition } from '../../../machinery/kind.ts';
import type {
  NetworkPolicy,
  NetworkPolicyIngressRule,
  NetworkPolicyPeer,
  NetworkPolicyPort,
} from '../../../machinery/kind-types.ts';
import { isPortName } from '../../../machinery/names.ts';
import { formatLabelSelector } from '../../../machinery/selectors.ts';
import type { FieldError } from '../../../machinery/status.ts';
import type { LabelSelector } from '../../../machinery/types.ts';
import { checkCidr, cidrWarnings, isWithin, notWithin } from '../../objects/addresses.ts';
import { ageColumn, column, nameColumn } from '../../objects/columns.ts';
import {
  checkOneOf,
  checkOptional,
  checkPortNumber,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
} from '../../objects/field-errors.ts';
import { validateLabelSelector } from '../../objects/metadata-validation.ts';
import { oldVersion } from '../old-versions.ts';

type Spec = NonNullable<NetworkPolicy['spec']>;
type IpBlock = NonNullable<NetworkPolicyPeer['ipBlock']>;

const policyTypes = ['Ingress', 'Egress'];
const protocols = ['TCP', 'UDP', 'SCTP'];

export const networkPolicyKind: KindDefinition<NetworkPolicy> = {
  group: 'networking.k8s.io',
  kind: 'NetworkPolicy',
  plural: 'networkpolicies',
  shortNames: ['netpol'],
  namespaced: true,
  versions: [
    { name: 'v1', schema: 'networking.v1.NetworkPolicy' },
    oldVersion('extensions/v1beta1 NetworkPolicy', ['1.9', '1.16'], { use: 'networking.k8s.io/v1 NetworkPolicy' }),
  ],

  setDefaults(policy) {
    policy.spec ??= {} as Spec;
    const { spec } = policy;
    spec.podSelector ??= {};
    if (!spec.policyTypes?.length) spec.policyTypes = spec.egress?.length ? ['Ingress', 'Egress'] : ['Ingress'];
    for (const { ports = [] } of [...(spec.ingress ?? []), ...(spec.egress ?? [])]) {
      for (const port of ports) port.protocol ??= 'TCP';
    }
  },

  validate: ({ spec }) => validateSpec(spec as Spec),

  warnings: ({ spec }) => warningsOf(spec as Spec),

  columns: [
    nameColumn,
    column('Pod-Selector', ({ spec }) => formatLabelSelector(spec?.podSelector), 'Selects the pods that the policy applies to.'),
    ageColumn,
  ],
};

function validateSpec(spec: Spec): FieldError[] {
  const errors = validateLabelSelector(spec.podSelector as LabelSelector, 'spec.podSelector');
  for (const [index, { ports, from }] of ((spec.ingress ?? []) as NetworkPolicyIngressRule[]).entries()) {
    errors.push(...validatePorts(ports, `spec.ingress[${index}].ports`));
    errors.push(...validatePeers(from, `spec.ingress[${index}].from`));
  }
  for (const [index, { ports, to }] of (spec.egress ?? []).entries()) {
    errors.push(...validatePorts(ports, `spec.egress[${index}].ports`));
    errors.push(...validatePeers(to, `spec.egress[${index}].to`));
  }
  const types = spec.policyTypes ?? [];
  if (types.length > policyTypes.length) {
    errors.push(invalidValue('spec.policyTypes', types, 'may not specify more than two policyTypes'));
    return errors;
  }
  for (const [index, type] of types.entries()) errors.push(...checkOneOf(`spec.policyTypes[${index}]`, type, policyTypes));
  return errors;
}

function validatePorts(ports: NetworkPolicyPort[] | undefined, path: string): FieldError[] {
  return (ports ?? []).flatMap(({ protocol, port, endPort }, index) => {
    const at = `${path}[${index}]`;
    const errors = checkOptional(`${at}.protocol`, protocol, protocols);
    if (typeof port === 'number') errors.push(...checkPortNumber(`${at}.port`, port));
    else if (port !== undefined) errors.push(...invalidWhen(`${at}.port`, port, isPortName));
    if (endPort === undefined) return errors;
    if (port === undefined)
      return [...errors, notPermitted(`${at}.endPort`, 'may not be specified when `port` is not specified')];
    if (typeof port === 'string')
      return [...errors, notPermitted(`${at}.endPort`, 'may not be specified when `port` is non-numeric')];
    if (endPort < port) errors.push(invalidValue(`${at}.endPort`, endPort, 'must be greater than or equal to `port`'));
    return [...errors, ...checkPortNumber(`${at}.endPort`, endPort)];
  });
}

function validatePeers(peers: NetworkPolicyPeer[] | undefined, path: string): FieldError[] {
  return (peers ?? []).flatMap(({ podSelector, namespaceSelector, ipBlock }, index) => {
    const at = `${path}[${index}]`;
    const errors = [
      ...validateLabelSelector(podSelector as LabelSelector | undefined, `${at}.podSelector`),
      ...validateLabelSelector(namespaceSelector as LabelSelector | undefined, `${at}.namespaceSelector`),
    ];
    if (!podSelector && !namespaceSelector && !ipBlock) return [...errors, required(at, 'must specify a peer')];
    if (!ipBlock) return errors;
    if (podSelector || namespaceSelector) {
      errors.push(notPermitted(at, 'may not specify both ipBlock and another peer'));
    }
    return [...errors, ...validateBlock(ipBlock, `${at}.ipBlock`)];
  });
}

function validateBlock({ cidr, except = [] }: IpBlock, path: string): FieldError[] {
  if (!cidr) return [required(`${path}.cidr`)];
  const errors = checkCidr(cidr, `${path}.cidr`);
  for (const [index, range] of except.entries()) {
    const at = `${path}.except[${index}]`;
    errors.push(...checkCidr(range, at));
    if (!isWithin(range, cidr)) errors.push(invalidValue(at, range, notWithin));
  }
  return errors;
}

function warningsOf(spec: Spec): string[] {
  const ofPeers = (peers: NetworkPolicyPeer[] | undefined, path: string) =>
    (peers ?? []).flatMap(({ ipBlock }, index) => [
      ...cidrWarnings(ipBlock?.cidr, `${path}[${index}].ipBlock.cidr`),
      ...(ipBlock?.except ?? []).flatMap((range, at) => cidrWarnings(range, `${path}[${index}].ipBlock.except[${at}]`)),
    ]);
  return [
    ...((spec.ingress ?? []) as NetworkPolicyIngressRule[]).flatMap(({ from }, index) =>
      ofPeers(from, `spec.ingress[${index}].from`),
    ),
    ...(spec.egress ?? []).flatMap(({ to }, index) => ofPeers(to, `spec.egress[${index}].to`)),
  ];
}
