/** NetworkPolicy: which connections pods allow. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type {
  NetworkPolicy,
  NetworkPolicyIngressRule,
  NetworkPolicyPeer,
  NetworkPolicyPort,
} from '../../../machinery/kinds/kind-types.ts';
import type { LabelSelector } from '../../../machinery/kinds/types.ts';
import { formatLabelSelector } from '../../../machinery/objects/selectors.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { isPortName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { checkCidr, cidrWarnings, isWithin, notWithin } from '../../objects/addresses.ts';
import { checkEach } from '../../objects/check-each.ts';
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

  warnings: ({ spec }) => rulesOf(spec as Spec).flatMap(({ peers, peersAt }) => checkEach(peers, peersAt, peerWarnings)),

  columns: [
    nameColumn,
    column('Pod-Selector', ({ spec }) => formatLabelSelector(spec?.podSelector), 'Selects the pods that the policy applies to.'),
    ageColumn,
  ],
};

function validateSpec(spec: Spec): FieldError[] {
  const errors = validateLabelSelector(spec.podSelector as LabelSelector, 'spec.podSelector');
  for (const { ports, peers, at, peersAt } of rulesOf(spec)) {
    pushAll(errors, checkEach(ports, `${at}.ports`, validatePort), checkEach(peers, peersAt, validatePeer));
  }
  const types = spec.policyTypes ?? [];
  if (types.length > policyTypes.length) {
    errors.push(invalidValue('spec.policyTypes', types, 'may not specify more than two policyTypes'));
    return errors;
  }
  for (const [index, type] of types.entries()) errors.push(...checkOneOf(`spec.policyTypes[${index}]`, type, policyTypes));
  return errors;
}

function validatePort({ protocol, port, endPort }: NetworkPolicyPort, at: string): FieldError[] {
  const errors = checkOptional(`${at}.protocol`, protocol, protocols);
  if (typeof port === 'number') errors.push(...checkPortNumber(`${at}.port`, port));
  else if (port !== undefined) errors.push(...invalidWhen(`${at}.port`, port, isPortName));
  if (endPort === undefined) return errors;
  if (port === undefined) return [...errors, notPermitted(`${at}.endPort`, 'may not be specified when `port` is not specified')];
  if (typeof port === 'string')
    return [...errors, notPermitted(`${at}.endPort`, 'may not be specified when `port` is non-numeric')];
  if (endPort < port) errors.push(invalidValue(`${at}.endPort`, endPort, 'must be greater than or equal to `port`'));
  return [...errors, ...checkPortNumber(`${at}.endPort`, endPort)];
}

function validatePeer({ podSelector, namespaceSelector, ipBlock }: NetworkPolicyPeer, at: string): FieldError[] {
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

function peerWarnings({ ipBlock }: NetworkPolicyPeer, at: string): string[] {
  return [
    ...cidrWarnings(ipBlock?.cidr, `${at}.ipBlock.cidr`),
    ...checkEach(ipBlock?.except, `${at}.ipBlock.except`, cidrWarnings),
  ];
}

/** The ingress and egress rules, with their paths. */
function rulesOf({ ingress, egress }: Spec) {
  const inbound = ingress as NetworkPolicyIngressRule[] | undefined;
  return [
    ...checkEach(inbound, 'spec.ingress', ({ ports, from }, at) => [{ ports, peers: from, at, peersAt: `${at}.from` }]),
    ...checkEach(egress, 'spec.egress', ({ ports, to }, at) => [{ ports, peers: to, at, peersAt: `${at}.to` }]),
  ];
}
