/** Admission: warns about ClusterSettings that are valid but will not work as intended in this cluster. */
import { nearest } from '../../../lib/text/nearest.ts';
import type { ClusterSettings, Node } from '../../../machinery/kinds/types.ts';
import { AddressPool } from '../../../machinery/network/address-pool.ts';
import { addressesOfNode } from '../../../machinery/network/balanced-nodes.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { type BuiltIn, disabledBuiltIns } from '../../../machinery/settings/built-ins.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { storedList } from '../../objects/lookups.ts';
import { isAbout, warn } from '../lookups.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';

interface Judged {
  builtIns?: { disable?: string[] };
  encryption?: { resources?: string[] };
  loadBalancer?: { addresses?: string[] };
}

/** What stops working in the whole cluster until a replacement runs. */
const consequences: Partial<Record<BuiltIn, string>> = {
  dns: "pods resolve no names until the Service kube-system/kube-dns selects your DNS server's pods",
  'network-policy': 'all traffic is allowed unless another program enforces NetworkPolicies',
  'service-proxy': 'no Service is reachable until another proxy runs; give it the address of a node for the API server',
};

const specOf = (object: AdmissionRequest['object']) => ((object as ClusterSettings | undefined)?.spec ?? {}) as Judged;

/** Only warns: a CRD may be created later, and a single node may lend its own IP address to a Service. */
export const settingsWarnings: AdmissionPlugin = {
  name: 'SettingsWarnings',
  handles: (request) => isAbout(request, 'kontiki.io', 'clustersettings', ['CREATE', 'UPDATE']),
  validate(request, { store, table }) {
    const [next, before] = [specOf(request.object), specOf(request.oldObject)];
    const added = (next.encryption?.resources ?? []).filter((name) => !before.encryption?.resources?.includes(name));
    for (const name of added) {
      if (!table.kinds.some((kind) => fullName(kind) === name)) warn(request, unknownResource(name, table.kinds));
    }

    for (const name of disabledBuiltIns(next.builtIns)) {
      const isNew = !disabledBuiltIns(before.builtIns).includes(name);
      if (isNew && consequences[name]) warn(request, `spec.builtIns.disable: without ${name}, ${consequences[name]}`);
    }

    if (sameJson(next.loadBalancer, before.loadBalancer)) return;
    const pool = new AddressPool(next.loadBalancer?.addresses);
    const nodes = storedList<Node>(store, 'core/nodes');
    const [lent, ...more] = nodes.flatMap((node) =>
      addressesOfNode(node).flatMap((ip) => (pool.has(ip) ? [`${ip} is the IP address of node ${node.metadata.name}`] : [])),
    );
    if (lent === undefined) return;
    const others = more.length > 0 ? `, and ${more.length} more are node IP addresses` : '';
    const fix = 'a Service with such an IP address is unreachable when that node is down; use unassigned IP addresses';
    warn(request, `spec.loadBalancer.addresses: ${lent}${others}: ${fix}`);
  },
};

const fullName = ({ plural, group }: KindDefinition) => (group ? `${plural}.${group}` : plural);

function unknownResource(name: string, kinds: readonly KindDefinition[]): string {
  const named = kinds.find(({ plural, kind, shortNames = [] }) => [plural, kind.toLowerCase(), ...shortNames].includes(name));
  const meant = named ? fullName(named) : nearest(name, kinds.map(fullName));
  const fix = meant ? `write ${meant}` : 'kubectl api-resources -o name lists them';
  return `spec.encryption.resources: this cluster has no resource ${name}, so nothing is encrypted by that name; ${fix}`;
}
