/**
 * What nodes apply of a NetworkPolicy. Policies only allow, so whatever is left out makes the result stricter. A policy is never
 * left out whole: it keeps isolating its pods. Pure.
 */
import { fixText } from '../diagnosis/hints.ts';
import type { NetworkPolicy, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort } from '../kinds/kind-types.ts';
import type { LabelSelector } from '../kinds/types.ts';
import {
  allOf,
  allowList,
  type Check,
  type Checked,
  checkObject,
  cidr,
  Fault,
  fields,
  integer,
  once,
  oneOf,
  port,
  protocol,
  someOf,
  text,
  textMap,
} from './values.ts';

/**
 * The size of one namespace's policies on one node, in entries. Beyond it, pods get no allowances. nft needs a few seconds for
 * this many, and every pod start on the node waits for it.
 */
export const policyEntriesMax = 200_000;
/** A rule may bring two sets, and the kernel's time grows with the square of their number. */
export const entriesPerRule = 64;

const operator = oneOf('In', 'NotIn', 'Exists', 'DoesNotExist');
const requirement = fields({ key: text, operator, values: allOf(text) }, ['key', 'operator']);
const selector = fields({ matchLabels: textMap, matchExpressions: allOf(requirement) });
const policyTypes = allOf(oneOf('Ingress', 'Egress'));

const peerFields = fields({
  podSelector: selector,
  namespaceSelector: selector,
  ipBlock: fields({ cidr, except: allOf(cidr) }, ['cidr']),
});

const peer: Check = (value, skipped) => {
  const { podSelector, namespaceSelector, ipBlock } = (value ?? {}) as NetworkPolicyPeer;
  const isOneKind = Boolean(podSelector || namespaceSelector) !== Boolean(ipBlock);
  return isOneKind ? peerFields(value, skipped) : new Fault(value, 'either selectors or an ipBlock');
};

const policyPort: Check = (value, skipped) => {
  const { port: first, endPort } = (value ?? {}) as NetworkPolicyPort;
  if (typeof first === 'string' && endPort == null) return fields({ protocol, endPort: port })(value, skipped);

  const last = integer('a port', typeof first === 'number' ? first : 1, 65_535);
  return fields({ protocol, port, endPort: last }, endPort == null ? [] : ['port'])(value, skipped);
};

const rules = (peers: 'from' | 'to') => someOf(fields({ [peers]: allowList(peer), ports: allowList(policyPort) }));
const spec = fields({ podSelector: selector, policyTypes, ingress: rules('from'), egress: rules('to') });
const policyFields = fields({ spec }, ['spec']);

/** A selector that cannot be read selects all pods of the namespace, and such types mean both directions. */
function denying(policy: NetworkPolicy): NetworkPolicy {
  const readable = (check: Check, value: unknown, otherwise: unknown) => {
    const checked = check(value, []);
    return checked instanceof Fault ? otherwise : checked;
  };
  const closed = {
    podSelector: readable(selector, policy.spec?.podSelector, {}),
    policyTypes: readable(policyTypes, policy.spec && typesOf(policy), ['Ingress', 'Egress']),
  };
  return { ...policy, spec: closed } as NetworkPolicy;
}

/** With Kubernetes' default. */
function typesOf({ spec }: NetworkPolicy): string[] {
  if (spec?.policyTypes != null && spec.policyTypes.length !== 0) return spec.policyTypes;
  const hasOnlyIngress = typeof spec === 'object' && !Array.isArray(spec) && (spec.egress ?? []).length === 0;
  return hasOnlyIngress ? ['Ingress'] : ['Ingress', 'Egress'];
}

const loss = 'The policy allows nothing, and still isolates its pods';

export interface CheckedPolicy extends Checked<NetworkPolicy> {
  /** Its size, without the pods that its peers select. */
  entries: number;
}

export const checkPolicy = once((given: NetworkPolicy): CheckedPolicy => {
  const { object, problem } = checkObject(given, policyFields, {
    substitute: denying,
    loss: `${loss}; with a bad podSelector, all pods of the namespace`,
  });

  const entries = entriesOf(object);
  if (entries > policyEntriesMax) {
    const cause = `The policy needs ${entries} entries on a node, and the limit is ${policyEntriesMax}`;
    const fix = fixText(['list fewer peers and ports', 'use port ranges and broader selectors']);
    return { object: denying(object), problem: `${cause}. ${loss}. ${fix}`, entries: 0 };
  }

  const typed = { ...object, spec: { ...object.spec, policyTypes: typesOf(object) } };
  return { object: typed as NetworkPolicy, problem, entries };
});

const sum = <T>(items: readonly T[], countOf: (item: T) => number) => items.reduce((total, item) => total + countOf(item), 0);

function entriesOf({ spec }: NetworkPolicy): number {
  const ingress = (spec?.ingress ?? []) as NetworkPolicyIngressRule[];
  const inbound = sum(ingress, ({ from, ports }) => entriesOfRule(from, ports));
  return inbound + sum(spec?.egress ?? [], ({ to, ports }) => entriesOfRule(to, ports));
}

function entriesOfRule(peers: readonly NetworkPolicyPeer[] = [], ports: readonly NetworkPolicyPort[] = []): number {
  const blocks = sum(peers, ({ ipBlock }) => (ipBlock ? 1 + (ipBlock.except?.length ?? 0) : 0));
  const terms = sum(peers, ({ podSelector, namespaceSelector }) => termsOf(podSelector) + termsOf(namespaceSelector));

  // All ipBlocks share an nftables rule, and so do the numbered ports of a protocol.
  const peerGroups = Math.max(1, peers.filter(({ ipBlock }) => !ipBlock).length + Math.min(1, blocks));
  const portGroups = Math.max(1, new Set(ports.map((one) => (typeof one.port === 'string' ? one : one.protocol))).size);
  return peerGroups * portGroups * entriesPerRule + peerGroups * ports.length + portGroups * blocks + terms;
}

function termsOf(given: unknown): number {
  const { matchLabels = {}, matchExpressions = [] } = (given ?? {}) as LabelSelector;
  return Object.keys(matchLabels).length + sum(matchExpressions, ({ values = [] }) => 1 + values.length);
}
